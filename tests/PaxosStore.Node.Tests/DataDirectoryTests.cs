using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests;

/// <summary>Only one process at a time can use a data directory.</summary>
public sealed class DataDirectoryTests : IDisposable
{
    private readonly string _path = Directory.CreateTempSubdirectory("paxosstore-data-").FullName;

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [Fact]
    public void A_second_owner_is_rejected_until_the_first_releases_the_directory()
    {
        using (var first = DataDirectory.Open(_path))
        {
            first.Claim();
            var refused = Assert.Throws<MemberStartupException>(() => DataDirectory.Open(_path));
            Assert.Contains("in use by another process", refused.Message, StringComparison.Ordinal);
            Assert.Contains("another data directory", refused.Message, StringComparison.Ordinal);
        }

        DataDirectory.Open(_path).Dispose();
    }

    [Fact]
    public void A_member_takes_a_deleted_lock_again()
    {
        using var directory = DataDirectory.Open(_path);
        directory.Claim();
        File.WriteAllText(directory.PathOf(DataDirectory.IdentityName), "");
        File.Delete(directory.PathOf(DataFileNames.Lock));

        Assert.Equal([DataFileNames.Lock], directory.FindMissingFiles());
        Assert.True(directory.TryMend());

        Assert.Empty(directory.FindMissingFiles());
        Assert.Throws<MemberStartupException>(() => DataDirectory.Open(_path));
    }

    [SkippableTheory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_replaced_lock_means_a_replaced_directory_only_together_with_the_identity(bool hasNewIdentity)
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows replaces no open file");
        using var directory = DataDirectory.Open(_path);
        directory.Claim();
        Replace(DataDirectory.IdentityName);
        directory.IdentityStore.Read();

        Replace(DataFileNames.Lock);
        if (hasNewIdentity)
        {
            Replace(DataDirectory.IdentityName);
        }

        Assert.Equal(hasNewIdentity, directory.IsReplaced());
        var secondMember = Record.Exception(() => DataDirectory.Open(_path).Dispose());
        Assert.Equal(hasNewIdentity, secondMember is null);

        // A slow copy over the directory reaches the identity after the lock.
        Replace(DataDirectory.IdentityName);
        Assert.True(directory.IsReplaced());

        void Replace(string name)
        {
            File.WriteAllText(directory.PathOf("new"), "");
            File.Move(directory.PathOf("new"), directory.PathOf(name), overwrite: true);
        }
    }

    [SkippableTheory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_scanner_that_locks_the_spare_file_of_the_journal_stops_no_write(bool isRenewing)
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows deletes no locked file");
        var disk = new SegmentDirectory(_path);
        using var log = SegmentLog.Open(disk, fileBytes: 4096);
        log.Append(1, new byte[2500]);
        log.Append(2, new byte[2500]);
        log.Truncate(through: 1);
        using var scanner = File.Open(Path.Combine(_path, "spare"), FileMode.Open, FileAccess.Read, FileShare.None);
        if (isRenewing)
        {
            log.Renew();
        }

        log.Append(3, new byte[2500]);

        var records = new List<long>();
        SegmentLog.Read(disk, (number, _) => records.Add(number), deletedThrough: 1);
        Assert.Equal([2, 3], records);
    }

    [SkippableTheory]
    [InlineData(1234, true, true)]
    [InlineData(999, false, true)]
    [InlineData(1234, false, false)]
    public async Task Root_does_not_claim_the_directory_of_a_service(int user, bool isUsed, bool isRefused)
    {
        Programs.Require(OperatingSystem.IsLinux() && Environment.IsPrivilegedProcess, "root");
        string[] files = isUsed ? [Path.Combine(_path, DataFileNames.Lock)] : [];
        Array.ForEach(files, file => File.WriteAllText(file, ""));
        await Programs.RunAsync("chown", ["-R", $"{user}", _path]);
        using var directory = DataDirectory.Open(_path);

        if (isRefused)
        {
            var refused = Assert.Throws<MemberStartupException>(directory.Claim);
            Assert.Contains($"sudo -u '#{user}'", refused.Message, StringComparison.Ordinal);
            Assert.Equal(files, Directory.GetFileSystemEntries(_path));
            await Programs.RunAsync("chown", ["-R", "root", _path]);
        }

        directory.Claim();
        Assert.True(directory.Has(DataFileNames.Lock));
    }

    [Fact]
    public void Only_one_of_two_members_can_claim_an_empty_directory()
    {
        using var late = DataDirectory.Open(_path);
        using (var early = DataDirectory.Open(_path))
        {
            early.Claim();
        }

        Assert.Throws<MemberStartupException>(late.Claim);
    }

    [Fact]
    public void A_journal_without_an_identity_file_fails_startup_and_stays_unchanged()
    {
        var file = Path.Combine(
            Directory.CreateDirectory(DataDirectory.GetJournalPath(_path)).FullName,
            "0000000000000001.votes"
        );
        var content = new byte[5_000];
        content[3] = 1;
        File.WriteAllBytes(file, content);
        File.Copy(file, Path.Combine(DataDirectory.GetJournalPath(_path), "0000000000000009.votes"));
        var settings = TestMember.Settings($"data-dir = \"{_path}\"");
        var reason = Assert
            .Throws<MemberStartupException>(() => PaxosMember.Start(settings, NullLogger.Instance))
            .Message;
        Assert.Contains("'identity' is missing", reason, StringComparison.Ordinal);
        Assert.Contains("it replaces itself", reason, StringComparison.Ordinal);
        Assert.Equal(content, File.ReadAllBytes(file));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_size_can_be_read_while_files_are_created_and_deleted()
    {
        using var directory = DataDirectory.Open(_path);
        var journal = Directory.CreateDirectory(DataDirectory.GetJournalPath(_path)).FullName;
        File.WriteAllText(Path.Combine(journal, "stays"), "12345");
        using var cancellation = new CancellationTokenSource();
        var churn = Task.Run(() =>
        {
            while (!cancellation.IsCancellationRequested)
            {
                for (var i = 0; i < 50; i++)
                {
                    File.WriteAllText(Path.Combine(journal, $"{i}"), "1");
                }

                for (var i = 0; i < 50; i++)
                {
                    File.Delete(Path.Combine(journal, $"{i}"));
                }
            }
        });
        try
        {
            for (var i = 0; i < 2_000; i++)
            {
                Assert.InRange(directory.Bytes, 5, 55);
            }
        }
        finally
        {
            await cancellation.CancelAsync();
            await churn;
        }
    }

    [Fact]
    public void The_error_for_a_path_under_a_file_includes_the_path()
    {
        var file = Path.Combine(_path, "file");
        File.WriteAllText(file, "");
        var refused = Assert.Throws<MemberStartupException>(() =>
            DataDirectory.Open(Path.Combine(file, "data")).Claim()
        );
        Assert.Contains(file, refused.Message, StringComparison.Ordinal);
    }

    [SkippableFact]
    public void A_file_system_without_fsync_is_told_from_a_failure()
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "The test needs /proc.");

        Assert.True(Durable.IsRefusal(Assert.Throws<IOException>(() => Durable.FlushDirectory("/proc"))));
        Assert.False(Durable.IsRefusal(Assert.Throws<IOException>(() => Durable.FlushDirectory("/proc/missing"))));
    }
}
