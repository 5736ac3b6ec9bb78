using System.Security.Cryptography;
using PaxosStore.Backups;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Tests.Backups;

public sealed class BackupDirectoryTests : IDisposable
{
    private static readonly DateTimeOffset Noon = new(2026, 1, 31, 12, 0, 0, TimeSpan.Zero);

    private readonly string _root = Directory.CreateTempSubdirectory("paxosstore-backups-").FullName;
    private readonly KvBackup _backup = new(new KvStateMachine().PinView());
    private long _availableBytes = long.MaxValue;

    private string Folder => Path.Combine(_root, "backups");

    public void Dispose()
    {
        _backup.Dispose();
        Directory.Delete(_root, recursive: true);
    }

    [Fact]
    public void A_backup_is_private_and_its_name_stays_inside_the_directory()
    {
        var file = Open("../n1").Write(_backup, 7, Noon, default);

        Assert.Equal(Path.Combine(Folder, "..%2Fn1-20260131T120000Z-r7-0000000000000001.snapshot"), file.Path);
        Assert.Equal([file], Open("../n1").List());
        if (!OperatingSystem.IsWindows())
        {
            Assert.Equal(0b110_000_000, (int)File.GetUnixFileMode(file.Path));
            Assert.Equal(0b111_000_000, (int)File.GetUnixFileMode(Folder));
        }
    }

    [Fact]
    public void Pruning_deletes_only_the_oldest_backups_of_this_data_directory()
    {
        var oldest = Open().Write(_backup, 7, Noon, default);
        string[] foreign =
        [
            Open("n2").Write(_backup, 7, Noon, default).Path,
            Open(directoryId: 2).Write(_backup, 7, Noon, default).Path,
            Copy(oldest, oldest.Path + ".keep"),
            Copy(oldest, oldest.Path.Replace("n1-", "n1-before-upgrade-", StringComparison.Ordinal)),
        ];
        Copy(oldest, oldest.Path + ".part");
        var previous = Open().Write(_backup, 7, Noon.AddHours(1), default);
        var latest = Open().Write(_backup, 7, Noon.AddHours(2), default);

        Open().Prune(latest, keep: 2);

        Assert.Equal(foreign.Append(previous.Path).Append(latest.Path).Order(), Directory.GetFiles(Folder).Order());
    }

    [Fact]
    public void Backups_with_a_future_date_push_out_no_current_ones()
    {
        Open().Write(_backup, 7, Noon.AddYears(10), default);
        var newestFuture = Open().Write(_backup, 7, Noon.AddYears(11), default);
        var previous = Open().Write(_backup, 7, Noon, default);
        var latest = Open().Write(_backup, 7, Noon.AddHours(1), default);

        Open().Prune(latest, keep: 3);
        Assert.Equal([newestFuture, latest, previous], Open().List());

        Open().Prune(latest, keep: 2);
        Assert.Equal([latest, previous], Open().List());
    }

    [Fact]
    public void A_nearly_full_disk_gets_no_backup()
    {
        var good = Open().Write(_backup, 7, Noon, default);
        _availableBytes = 100;

        var error = Assert.Throws<IOException>(() => Open().Write(_backup, 7, Noon.AddHours(1), default));

        Assert.Contains("free space", error.Message, StringComparison.Ordinal);
        Assert.Equal([good.Path], Directory.GetFiles(Folder));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_backup_that_cannot_be_read_back_leaves_no_file(bool hasValidHash)
    {
        var good = Open().Write(_backup, 7, Noon, default);
        var bytes = File.ReadAllBytes(good.Path);
        var image = bytes.AsSpan(..^SHA256.HashSizeInBytes);
        image[(2 * 4096)..].Clear();
        if (hasValidHash)
        {
            SHA256.HashData(image, bytes.AsSpan(image.Length));
        }

        using var damaged = new FixedBackup(bytes);
        Assert.Throws<FormatException>(() => Open().Write(damaged, 7, Noon.AddHours(1), default));
        Assert.Equal([good.Path], Directory.GetFiles(Folder));
    }

    private static string Copy(BackupFile file, string target) => new FileInfo(file.Path).CopyTo(target).FullName;

    private BackupDirectory Open(string name = "n1", ulong directoryId = 1) =>
        new(Folder, name, directoryId, () => _availableBytes);

    private sealed class FixedBackup(byte[] bytes) : IStoreBackup
    {
        public long Length => bytes.Length;

        public IEnumerable<ReadOnlyMemory<byte>> Chunks() => [bytes];

        public void Dispose() { }
    }
}
