using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Node;
using PaxosStore.Platform;
using PaxosStore.Platform.Options;
using PaxosStore.Sql;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using static System.StringComparison;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests the commands that replace a cluster, on the directories of real members.</summary>
public sealed class RecoverTests : IDisposable
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(60);

    private readonly TemporaryFolder _folder = new();
    private readonly string _peerUrl = $"http://127.0.0.1:{FreePorts.One()}";

    private string Data => _folder.At("data");

    private string[] Recover => ["offline", "recover", "--data-dir", Data];

    private string[] Confirmed => [.. Recover, "--i-accept-data-loss"];

    public void Dispose() => _folder.Dispose();

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_confirmed_recovery_keeps_the_old_directory_as_it_is()
    {
        var old = await WriteAsync();
        var before = DataFiles.HashFiles(Data);
        (await Run.Async(Recover)).AssertFailure(Ctl.Usage, "to continue, add --i-accept-data-loss");
        (await Run.WithAsync([], "yes\n", Recover)).AssertFailure(Ctl.Failure, "no changes were made");
        (await Run.Async([.. Confirmed, "--revision-bump=0"])).AssertFailure(Ctl.Usage, "--revision-bump");
        Assert.Equal([Data], Directory.GetFileSystemEntries(_folder.Path));

        var run = (await Run.WithAsync([], "accept\n", [.. Recover, "--revision-bump=500"])).AssertSuccess();

        Assert.Contains("ARE LOST", run.Error, Ordinal);
        Assert.Contains($"unchanged in {Data}.before-recovery-1", run.Output, Ordinal);
        (await Run.Async(Confirmed)).AssertFailure(Ctl.Failure, "is already prepared for a new cluster");
        await using var member = await StartAsync(Data);
        Assert.True(member.Status.Observe().Own.Generation.IsLaterThan(old.Generation));
        Assert.Equal((old.State!.Revision + 500, "v"), (member.Store.View.Revision, Read(member)));
        Assert.Equal(before, DataFiles.HashFiles($"{Data}.before-recovery-1"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_recovery_that_was_killed_between_its_renames_begins_again()
    {
        await WriteAsync();
        (await Run.Async(Confirmed)).AssertSuccess();
        Directory.Move(Data, $"{Data}.recovering");

        var run = (await Run.Async(Confirmed)).AssertSuccess();

        Assert.Contains("an earlier recovery was interrupted", run.Error, Ordinal);
        Assert.Equal([Data, $"{Data}.before-recovery-1"], Directory.GetFileSystemEntries(_folder.Path).Order());
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_journal_in_a_database_is_recovered_into_another_directory()
    {
        var connection = $"Data Source={_folder.At("journal.db")}";
        await WriteAsync(connection);
        (await Run.Async(Confirmed)).AssertFailure(Ctl.Failure, "keeps its journal in a database");
        var config = _folder.At("member.conf");
        await File.WriteAllTextAsync(
            config,
            $$"""paxosstore { storage-provider = "SQLite.MS", storage-connection = "{{connection}}" }"""
        );

        (await Run.Async([.. Confirmed, "--config-file", config, "--new-data-dir", _folder.At("new")])).AssertSuccess();

        // The rows of the old directory stay too, so the recovery can be taken back.
        foreach (var directory in (string[])[_folder.At("new"), Data])
        {
            await using var member = await StartAsync(directory, connection);
            Assert.Equal("v", Read(member));
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_restore_must_be_told_its_purpose_and_replaces_no_cluster_that_has_a_leader()
    {
        await using var member = await StartAsync(Data);
        using var backup = member.Admin.OpenBackup();
        await File.WriteAllBytesAsync(_folder.At("backup"), [.. backup.Chunks().SelectMany(chunk => chunk.ToArray())]);

        (await RestoreAsync("a")).AssertFailure(Ctl.Usage, "With --replace");
        (await RestoreAsync("a", "--replace", "--copy")).AssertFailure(Ctl.Usage, "a copy replaces no cluster");
        (await RestoreAsync("a", "--replace")).AssertFailure(Ctl.Failure, "has a leader");
        Assert.False(Directory.Exists(_folder.At("a")));
        (await Run.Async(Confirmed)).AssertFailure(Ctl.Failure, "is in use by a running member");

        (await RestoreAsync("copy", "--copy")).AssertSuccess();
        (await RestoreAsync("forced", "--replace", "--force")).AssertSuccess();
        Assert.Equal(new(RevisionBump: null), ReadRequest("copy"));
        var forced = ReadRequest("forced");
        Assert.Equal(new(RevisionBump: null) { Replaces = true, IsForced = true }, forced with { ExpiresAt = null });
        Assert.InRange((forced.ExpiresAt - DateTimeOffset.UtcNow)!.Value.TotalHours, 23, 24);

        Task<Run> RestoreAsync(string directory, params string[] options) =>
            Run.Async([
                "offline",
                "restore",
                _folder.At("backup"),
                "--allow-open-access",
                "--data-dir",
                _folder.At(directory),
                .. options,
            ]);

        RestoreRequest ReadRequest(string name) =>
            RestoreRequest.Parse(File.ReadAllText(_folder.At($"{name}/{DataFileNames.Restore}")));
    }

    [Fact]
    public async Task A_directory_without_data_or_with_a_fence_is_no_survivor()
    {
        (await Run.Async(Confirmed)).AssertFailure(Ctl.Failure, "does not exist");
        Directory.CreateDirectory(Data);
        (await Run.Async(Confirmed)).AssertFailure(Ctl.Failure, "contains no journal or snapshots");
        (await Run.Async("start-without-standby", "--data-dir", Data)).AssertFailure(Ctl.Failure, "no member runs");

        Directory.CreateDirectory(Path.Combine(Data, "journal"));
        await File.WriteAllTextAsync(Path.Combine(Data, DataFileNames.Fenced), "cluster b is a later generation\n");
        (await Run.Async(Confirmed)).AssertFailure(Ctl.Failure, "cluster b is a later generation");
    }

    private static string? Read(PaxosMember member) =>
        Testing.Commands.Text(member.Store.View.Range(Testing.Commands.Range("k")));

    private async Task<Diagnostics.MemberStatus> WriteAsync(string connection = "")
    {
        await using var member = await StartAsync(Data, connection);
        await member.Store.ExecuteAsync(Testing.Commands.Put("k", "v"), CancellationToken.None);
        await member.Store.ReadAsync(ReadConsistency.Linearizable, CancellationToken.None);
        return member.Status.Observe().Own;
    }

    private async Task<PaxosMember> StartAsync(string directory, string connection = "")
    {
        var values = new OptionValues();
        values.Read("data-dir", directory);
        values.Read("listen-peer-urls", _peerUrl);
        values.Read("initial-advertise-peer-urls", _peerUrl);
        var settings = MemberSettings.From(values, databases: null) with
        {
            Sql = connection is "" ? null : new SqlStorage("SQLite.MS", connection),
        };
        var member = PaxosMember.Start(settings, NullLogger.Instance);
        await member.Ready.WaitAsync(MaxWait);
        return member;
    }
}
