using System.Net;
using System.Net.Sockets;
using System.Runtime.Versioning;
using System.Text;
using Akka.Configuration;
using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Logging.Testing;
using Npgsql;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Node.Tests.Lifecycle.Startup;
using PaxosStore.Sql;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Sql;

// A database is a remote service: it can be set up unsafely, go away, go back in time, and serve a second writer.
public sealed partial class SqlStorageTests
{
    private const string Postgres = "PostgreSQL.15";
    private const string Sqlite = "SQLite.MS";
    private const string WentBack = "went back in time";

    private const string EndSessions = """
        SELECT pg_terminate_backend(pid, 30000) FROM pg_stat_activity
        WHERE datname = current_database() AND pid <> pg_backend_pid() AND backend_type = 'client backend'
        """;

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Commits_are_synchronous_whatever_the_connection_string_says()
    {
        var sql = await DatabaseAsync(Postgres);
        await using var site = new Site(
            sql with
            {
                Connection = $"{sql.Connection};Options=-c synchronous_commit=off",
            }
        );
        await site.FormAsync("a");
        await site.ExecuteAsync("ALTER TABLE paxosstore_journal ADD commits text");
        await site.ExecuteAsync(
            "ALTER TABLE paxosstore_journal ALTER commits SET DEFAULT current_setting('synchronous_commit')"
        );

        await site.Cluster.PutAsync("a", "key", "value");

        Assert.Equal("on", await site.ExecuteAsync("SELECT string_agg(DISTINCT commits, ',') FROM paxosstore_journal"));
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("fsync=off", "ALTER SYSTEM SET fsync = off", "ALTER SYSTEM RESET fsync")]
    [InlineData("full_page_writes=off", "ALTER SYSTEM SET full_page_writes = off", "ALTER SYSTEM RESET ALL")]
    [InlineData(
        "an unlogged table",
        "ALTER TABLE paxosstore_journal SET UNLOGGED",
        "ALTER TABLE paxosstore_journal SET LOGGED"
    )]
    public async Task A_setting_that_loses_commits_is_logged_and_diagnosed(string risk, string change, string undo)
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        await site.FormAsync("a");
        Assert.False(site.IsDiagnosed("a", "runs with"));

        await using (await site.ConfigureAsync(change, undo))
        {
            await site.Cluster.LogsAsync("a", $"runs with {risk}");
            await UntilAsync(() => site.IsDiagnosed("a", $"runs with {risk}"));
        }

        await UntilAsync(() => !site.IsDiagnosed("a", "runs with"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task An_erased_value_leaves_the_log_of_SQLite_while_the_member_runs()
    {
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.PutAsync("a", "key", Secret);
        await site.Cluster.FillAsync("a", "more-than-a-page/", 20);
        await site.Cluster.PutAsync("a", "key", "");
        Assert.Contains("any.db-wal", await FindFilesAsync());

        await site.Cluster.ExecuteAsync("a", new EraseHistoryCommand());

        await Poll.UntilAsync("no file has the secret", async () => await FindFilesAsync() is []);

        // Another process reads the files, because closing one would release SQLite's locks in this process.
        async Task<string[]> FindFilesAsync()
        {
            var found = await Programs.RunAsync("grep", ["-rl", Secret, _path]);
            return [.. found.Output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Select(Path.GetFileName)!];
        }
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Members_outlast_dropped_connections_and_a_crash_of_their_database()
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        var cluster = site.Cluster;
        await site.FormAsync(Three);

        var writing = cluster.FillAsync("a", "key/", 100);
        for (var drops = 0; drops < 5; drops++)
        {
            await site.ExecuteAsync(EndSessions);
            await cluster.PutAsync("b", "between", "drops");
        }

        await server.CrashAsync();
        await server.StartAsync();
        await writing;
        await cluster.PutAsync("c", "after", "crash");

        Assert.DoesNotContain(cluster.Members, member => member.Failed.IsCompleted);
        Assert.DoesNotContain(WentBack, cluster.CollectLogs(), StringComparison.Ordinal);
        await site.RestartAsync(Three);
        await site.AssertFilledAsync("key/", 100);
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("pg_terminate_backend(pid, 30000)")]
    [InlineData("pg_cancel_backend(pid)")]
    public async Task A_write_that_has_arrived_counts_only_when_the_synchronous_replica_has_it(string endWait)
    {
        const string Waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        await using var site = new Site(await DatabaseAsync(Postgres));
        await site.FormAsync("a");
        var write = Task.CompletedTask;
        await using (
            await site.ConfigureAsync("ALTER SYSTEM SET synchronous_standby_names = 'absent'", "ALTER SYSTEM RESET ALL")
        )
        {
            // The server takes a moment to apply the setting.
            await Poll.UntilAsync("a commit waits for the replica", async () =>
            {
                write = write.IsCompleted ? site.Cluster.PutAsync("a", "key", "value") : write;
                return await site.ExecuteAsync($"SELECT pid {Waiting}") is not null;
            });
            var unconfirmed = site.Cluster.PutAsync("a", "later", "value");

            // The commit is now visible, although no replica has it.
            await site.ExecuteAsync($"SELECT {endWait} {Waiting}");

            await Poll.UntilAsync("the next session waits for the replica", async () =>
                await site.ExecuteAsync($"SELECT pid {Waiting} AND query LIKE 'UPDATE%'") is not null
            );
            Assert.False(unconfirmed.IsCompleted);
            write = Task.WhenAll(write, unconfirmed);
        }

        await write;
        await site.RestartAsync("a");
        Assert.Equal("value", await site.Cluster.GetAsync("a", "later"));
    }

    /// <summary>Takes as long as the timeout of a statement.</summary>
    [SkippableTheory]
    [Trait("Suite", "Long")]
    [Trait("Shard", "Nightly")]
    [InlineData(Sqlite, "BEGIN IMMEDIATE", "ROLLBACK")]
    [InlineData(Postgres, "BEGIN; LOCK TABLE paxosstore_journal", "ROLLBACK")]
    [InlineData(Postgres, "ALTER SYSTEM SET synchronous_standby_names = 'absent'", "ALTER SYSTEM RESET ALL")]
    public async Task A_write_that_gets_no_answer_sends_no_vote_and_stops_no_member(
        string provider,
        string block,
        string release
    )
    {
        await using var site = new Site(await DatabaseAsync(provider));
        var cluster = site.Cluster;
        await site.FormAsync("a");
        var write = Task.CompletedTask;
        await using (await site.ConfigureAsync(block, release))
        {
            await UntilAsync(() =>
            {
                write = write.IsCompleted ? cluster.PutAsync("a", "key", "value") : write;
                return cluster["a"].Store.Status.IsDatabaseDown;
            });
        }

        await write;
        await site.RestartAsync("a");
        Assert.Equal("value", await cluster.GetAsync("a", "key"));
    }

    /// <summary>Logical replication copies the rows of a table, but not its sequence.</summary>
    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Members_go_on_when_the_sequence_of_their_table_is_behind_its_rows()
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        await site.FormAsync(Three);
        await site.ExecuteAsync(
            "INSERT INTO paxosstore_journal (deleted, persistence_id, sequence_number, created, message) "
                + "SELECT false, 'neighbour', number, 0, '' FROM generate_series(1, 10000) AS number"
        );

        await site.ExecuteAsync("SELECT setval(pg_get_serial_sequence('paxosstore_journal', 'ordering'), 1, false)");

        await site.Cluster.FillAsync("a", "key/", 10).WaitAsync(MaxWait);
        await site.RestartAsync(Three);
        await site.AssertFilledAsync("key/", 10);
    }

    /// <summary><c>pg_dump</c> holds this lock until it ends.</summary>
    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_restarts_during_a_backup_of_its_database()
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        await site.FormAsync("a");

        await using (await site.ConfigureAsync("BEGIN; LOCK TABLE paxosstore_journal IN ACCESS SHARE MODE", "ROLLBACK"))
        {
            await site.RestartAsync("a").WaitAsync(MaxWait);
            await site.Cluster.PutAsync("a", "key", "value");
        }
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData(Sqlite)]
    [InlineData(Postgres)]
    public async Task A_replay_reads_large_rows_one_by_one(string provider)
    {
        await using var site = new Site(await DatabaseAsync(provider));
        await site.FormAsync("a");
        var value = new string('v', 1_200_000);
        await site.Cluster.PutAsync("a", "first", value);
        await site.Cluster.PutAsync("a", "second", value);
        var rows = await site.ReadRowsAsync();
        var large = rows.Where(row => row.Message.Length > value.Length).Select(row => row.Number).ToList();
        var table = ((JournalTables)site.Sql.OpenTable(Config.Empty)).Own;

        Assert.Equal(large[0], await table.FindPageEndAsync(site.JournalOf("a"), 1, long.MaxValue));
        Assert.Equal(large[1], await table.FindPageEndAsync(site.JournalOf("a"), large[0] + 1, long.MaxValue));
        await site.RestartAsync("a");
        Assert.Equal(value, await site.Cluster.GetAsync("a", "second"));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_that_stops_during_a_write_releases_its_journal()
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        var cluster = site.Cluster;
        await site.FormAsync("a");
        var member = cluster["a"];
        await using (await site.ConfigureAsync("BEGIN; LOCK TABLE paxosstore_journal", "ROLLBACK"))
        {
            var write = member.Store.ExecuteAsync(Commands.Put("key", "value"), cluster.End).AsTask();
            await Poll.UntilAsync("the write waits", async () =>
                await site.ExecuteAsync("SELECT pid FROM pg_locks WHERE NOT granted") is not null
            );

            await member.DisposeAsync();

            await Assert.ThrowsAsync<KvException>(() => write);
        }

        await site.RestartAsync("a");
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_that_starts_before_its_database_waits_and_says_so()
    {
        var settings = Settings(await DatabaseAsync(Postgres));
        var log = new FakeLogger();
        await server.CrashAsync();
        var start = Task.Run(() => PaxosMember.Start(settings, log));
        try
        {
            await UntilAsync(() => log.Lines().Any(IsWaiting));
        }
        finally
        {
            await server.StartAsync();
        }

        await using var member = await start.WaitAsync(MaxWait);
        await member.Ready.WaitAsync(MaxWait);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_replay_waits_while_its_database_is_away()
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        await site.FormAsync("a");
        await site.Cluster.StopAsync("a");
        var (settings, owner, log) = (Settings(site.Sql), site.ReadIdentity("a").Owner, new FakeLogger());
        await using var writer = site.Sql.CreateWriter(settings.AkkaOverrides);
        using var system = AkkaConfig.StartLocal(settings, site.Sql);
        var survey = new DatabaseSurvey(settings, writer, log, CancellationToken.None);
        var journal = survey.OpenJournal(system, owner, CancellationToken.None);
        Assert.Equal(1, Assert.Single(await Task.Run(() => journal(1, 1))).Number);

        await server.CrashAsync();
        var read = Task.Run(() => journal(2, 2));
        try
        {
            await UntilAsync(() => read.IsCompleted || log.Lines().Any(IsWaiting));
        }
        finally
        {
            await server.StartAsync();
        }

        Assert.Equal(2, Assert.Single(await read.WaitAsync(MaxWait)).Number);
    }

    [Fact]
    public async Task A_stop_ends_the_wait_for_the_database_and_the_log_has_no_password()
    {
        var settings = Settings(new SqlStorage(Postgres, "Host=127.0.0.1;Port=1;Username=x;Password=canary"));
        var log = new FakeLogger();
        using var stop = new CancellationTokenSource();
        var start = Task.Run(() => PaxosMember.Start(settings, log, cancellation: stop.Token));
        await UntilAsync(() => log.Lines().Any(IsWaiting));

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => start.WaitAsync(MaxWait));
        Assert.DoesNotContain("canary", string.Concat(log.Lines()), StringComparison.Ordinal);
        Assert.Empty(Directory.GetFileSystemEntries(_path));
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("DELETE FROM paxosstore_journal WHERE sequence_number > 5")]
    [InlineData("DROP TABLE paxosstore_journal")]
    public async Task Members_write_lost_commits_again_and_report_the_loss(string loss)
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        var cluster = site.Cluster;
        await site.FormAsync(Three);
        await cluster.FillAsync("a", "key/", 20);
        await Poll.UntilAsync("all journals have the last key", async () =>
            (await site.FindAsync("key/19")).Length == 3
        );

        // As in a failover, no session sees the loss before it has ended.
        await site.ExecuteAsync($"BEGIN; LOCK TABLE paxosstore_journal; {loss}; {EndSessions}; COMMIT");

        foreach (var name in Three)
        {
            await cluster.LogsAsync(name, WentBack);
            await cluster.LogsAsync(name, "the journal is complete again", TimeSpan.FromMinutes(1));
            await UntilAsync(() => site.IsDiagnosed(name, WentBack));
        }

        await site.RestartAsync(Three);
        await site.AssertFilledAsync("key/", 20);
    }

    /// <summary>A restored backup of the table ends no session, and nor does a job that deletes rows.</summary>
    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData(Sqlite, "> 3")]
    [InlineData(Postgres, "> 3")]
    [InlineData(Postgres, "< 9")]
    public async Task Commits_lost_during_a_session_are_noticed_before_the_next_write_is_acknowledged(
        string provider,
        string lost
    )
    {
        await using var site = new Site(await DatabaseAsync(provider));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 20);

        await site.ExecuteAsync($"DELETE FROM paxosstore_journal WHERE sequence_number {lost}");
        await site.Cluster.PutAsync("a", "after", "loss");

        Assert.Contains(WentBack, site.Cluster.CollectLogs(), StringComparison.Ordinal);
        await site.Cluster.LogsAsync("a", "the journal is complete again");
        await site.RestartAsync("a");
        await site.AssertFilledAsync("key/", 20);
    }

    /// <summary>Without a majority, the member can't write its data again. A crash must not hide the loss.</summary>
    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Lost_commits_are_recorded_for_the_next_start_as_soon_as_they_are_noticed()
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        await site.FormAsync(Three);
        await site.Cluster.FillAsync("a", "key/", 20);
        await site.Cluster.StopAsync("b");
        await site.Cluster.StopAsync("c");
        var journal = site.JournalOf("a");
        var last = (await site.ReadRowsAsync()).Last(row => row.Journal == journal).Number;

        var loss = $"DELETE FROM paxosstore_journal WHERE sequence_number >= {last}";
        await site.ExecuteAsync($"BEGIN; LOCK TABLE paxosstore_journal; {loss}; {EndSessions}; COMMIT");

        await site.Cluster.LogsAsync("a", WentBack);
        Assert.InRange(site.ReadIdentity("a").Extent.LastWrite, last, long.MaxValue);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_writes_a_deleted_SQLite_file_again()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows deletes no open file");
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 20);

        Array.ForEach(["any.db-shm", "any.db-wal", "any.db"], name => File.Delete(Path.Combine(_path, name)));

        await site.Cluster.LogsAsync("a", "the journal is complete again");
        await site.RestartAsync("a");
        await site.AssertFilledAsync("key/", 20);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_saves_a_deleted_SQLite_log_although_another_connection_is_open()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows deletes no open file");
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 20);

        await using (await site.ConfigureAsync("SELECT count(*) FROM paxosstore_journal", "SELECT 1"))
        {
            File.Delete(Path.Combine(_path, "any.db-wal"));
            await site.Cluster.LogsAsync("a", "has been deleted or replaced");
            await site.Cluster.PutAsync("a", "after", "loss");
        }

        await site.RestartAsync("a");
        await site.AssertFilledAsync("key/", 20);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_makes_no_new_SQLite_index_while_another_connection_uses_the_deleted_one()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows deletes no open file");
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 20);

        await using (await site.ConfigureAsync("SELECT count(*) FROM paxosstore_journal", "SELECT 1"))
        {
            File.Delete(Path.Combine(_path, "any.db-shm"));
            await site.Cluster.LogsAsync("a", "another connection still uses");
        }

        await site.Cluster.PutAsync("a", "after", "loss");
        await site.RestartAsync("a");
        await site.AssertFilledAsync("key/", 20);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Members_share_a_SQLite_file_whose_index_lies_behind_a_symbolic_link()
    {
        Skip.If(OperatingSystem.IsWindows(), "a link needs a privilege on Windows");
        await using var site = new Site(await DatabaseAsync(Sqlite));
        var (link, target) = (Path.Combine(_path, "any.db"), Path.Combine(_path, "target.db"));
        await File.WriteAllBytesAsync(target, []);
        File.CreateSymbolicLink(link, target);

        await site.FormAsync(Three);

        await site.Cluster.PutAsync("a", "behind", "link");
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_member_writes_its_data_again_if_a_restore_drops_its_SQLite_table()
    {
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 20);

        await site.ExecuteAsync("DROP TABLE paxosstore_journal");

        await site.Cluster.LogsAsync("a", "the journal is complete again");
        await site.RestartAsync("a");
        await site.AssertFilledAsync("key/", 20);
    }

    /// <summary>A reader applies the log of the former file to a backup, which then has the last rows too.</summary>
    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_does_not_trust_a_replaced_SQLite_file_that_has_its_first_and_last_row()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows replaces no open file");
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 20);
        var backup = Path.Combine(_path, "backup.db");
        await site.ExecuteAsync($"VACUUM INTO '{backup}'");
        await site.ExecuteAsync(
            $"ATTACH '{backup}' AS backup; DELETE FROM backup.paxosstore_journal WHERE sequence_number IN (7, 8)"
        );

        File.Move(backup, Path.Combine(_path, "any.db"), overwrite: true);

        await site.Cluster.LogsAsync("a", "the journal is complete again");
        await site.RestartAsync("a");
        await site.AssertFilledAsync("key/", 20);
    }

    [SkippableFact]
    public async Task A_SQLite_file_that_is_replaced_between_two_sessions_counts_as_a_loss()
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "the test needs the identity of a file");
        var sql = await DatabaseAsync(Sqlite);
        var (backup, file) = (Path.Combine(_path, "backup.db"), Path.Combine(_path, "any.db"));
        using var session = new SqliteSession(sql.Connection, "paxosstore_journal");
        await session.LockAsync("journal");
        await session.OpenAsync();
        session.Close();
        await session.LockAsync("journal");

        File.Copy(file, backup);
        File.Move(backup, file, overwrite: true);

        var loss = await Assert.ThrowsAsync<SessionException>(() => session.LockAsync("journal"));
        Assert.True(loss.HasLostCommits);
        await session.LockAsync("journal");
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_saves_its_data_before_it_stops_on_a_malformed_SQLite_file()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows replaces no open file");
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 100);
        var (backup, file) = (Path.Combine(_path, "backup.db"), Path.Combine(_path, "any.db"));
        await site.ExecuteAsync($"VACUUM INTO '{backup}'");
        var bytes = await File.ReadAllBytesAsync(backup);
        var pageSize = (int)(long)(await site.ExecuteAsync("PRAGMA page_size"))!;
        Array.Clear(bytes, bytes.AsSpan().IndexOf("key/50"u8) / pageSize * pageSize, pageSize);
        await File.WriteAllBytesAsync(backup, bytes);

        // A reader would restore the page from the log.
        await site.ExecuteAsync("PRAGMA wal_checkpoint(TRUNCATE)");
        File.Move(backup, file, overwrite: true);

        Assert.Contains("malformed", await site.Cluster.FailureAsync("a"), StringComparison.Ordinal);
        await site.Cluster.StopAsync("a");
        File.Delete(file);
        var stopped = TestMember.Settings($"data-dir = \"{site.Cluster.DirectoryOf("a")}\"") with { Sql = site.Sql };
        using (var log = OfflineLog.Read(stopped, long.MaxValue))
        {
            using var export = log.Export(CancellationToken.None);
            bytes = [.. export.Chunks().SelectMany(chunk => chunk.ToArray())];
        }

        site.Cluster.Wipe("a");
        await site.Cluster.RequestRestoreAsync("a", bytes);
        await site.FormAsync("a");
        await site.AssertFilledAsync("key/", 100);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_writes_its_data_again_if_a_backup_replaces_its_SQLite_file()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows replaces no open file");
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        var backup = Path.Combine(_path, "backup.db");
        await site.ExecuteAsync($"VACUUM INTO '{backup}'");
        await site.Cluster.FillAsync("a", "key/", 20);

        File.Move(backup, Path.Combine(_path, "any.db"), overwrite: true);

        await site.Cluster.LogsAsync("a", "the journal is complete again");
        await site.RestartAsync("a");
        await site.AssertFilledAsync("key/", 20);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_start_reaches_the_second_host_of_its_database_if_the_first_is_silent()
    {
        var connection = new NpgsqlConnectionStringBuilder((await DatabaseAsync(Postgres)).Connection);
        using var silent = new TcpListener(IPAddress.Loopback, port: 0);
        silent.Start();
        connection.Host = $"{silent.LocalEndpoint},{connection.Host}";

        Assert.Null(await PostgresProbe.FindErrorAsync(connection.ConnectionString));
    }

    /// <summary>SQLite drops all commits behind a torn frame of its log, and reports nothing.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_start_after_a_crash_notices_that_the_database_has_dropped_an_acknowledged_write()
    {
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 20);
        site.Cluster["a"].Abort();
        await site.Cluster.StopAsync("a");
        var last = (await site.ReadRowsAsync())
            .Last(row => row.Message.Contains("key/19", StringComparison.Ordinal))
            .Number;
        await site.ExecuteAsync($"DELETE FROM paxosstore_journal WHERE sequence_number >= {last}");

        var refusal = Assert.Throws<MemberStartupException>(() => site.Start("a", ["a"]));

        Assert.Contains($"lacks the records after {last - 1}", refusal.Message, StringComparison.Ordinal);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    [UnsupportedOSPlatform("windows")]
    public async Task Only_the_owner_can_read_the_files_of_SQLite()
    {
        Skip.If(OperatingSystem.IsWindows(), "Windows has no modes");
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");

        var modes = Directory.GetFiles(_path, "any.db*").Select(File.GetUnixFileMode);

        Assert.Equal(Enumerable.Repeat(UnixFileMode.UserRead | UnixFileMode.UserWrite, 4), modes);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_truncation_in_SQLite_needs_little_free_disk()
    {
        const string Fill = """
            WITH RECURSIVE numbers(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 61)
            INSERT INTO paxosstore_journal (deleted, persistence_id, sequence_number, created, message)
            SELECT false, 'long', n, 0, randomblob(500000) FROM numbers;
            PRAGMA wal_checkpoint(TRUNCATE);
            CREATE TEMP TRIGGER measure AFTER DELETE ON paxosstore_journal BEGIN SELECT measure_log(); END
            """;
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.StopAsync("a");
        await using var connection = new SqliteConnection(SqliteFile.WithoutPool(site.Sql.Connection));
        var largestLog = 0L;
        connection.CreateFunction("measure_log", () =>
            largestLog = Math.Max(largestLog, new FileInfo($"{connection.DataSource}-wal").Length)
        );
        await connection.OpenAsync();
        await connection.ExecuteAsync($"{SqliteFile.Settings}; {Fill}");
        var table = ((JournalTables)site.Sql.OpenTable(Config.Empty)).Own;

        await table.TruncateAsync(connection, "long", through: 60);

        Assert.Equal(
            61L,
            await site.ExecuteAsync("SELECT min(sequence_number) FROM paxosstore_journal WHERE created = 0")
        );
        Assert.InRange(largestLog, 1, 8 << 20);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_full_disk_ends_a_session_of_SQLite_but_not_the_member()
    {
        using var session = new SqliteSession((await DatabaseAsync(Sqlite)).Connection, "paxosstore_journal");
        await session.OpenAsync();
        await session.Connection.ExecuteAsync("CREATE TABLE paxosstore_journal (message); PRAGMA max_page_count = 10");

        var full = await Assert.ThrowsAsync<SqliteException>(() =>
            session.Connection.ExecuteAsync("INSERT INTO paxosstore_journal VALUES (randomblob(500000))")
        );

        Assert.True(session.Describe(full).MayPass);
    }

    /// <summary>A gap at the beginning is what remains if a truncation deletes the rows before lost commits.</summary>
    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_start_notices_that_the_first_rows_are_missing()
    {
        await using var site = new Site(await DatabaseAsync(Sqlite));
        await site.FormAsync("a");
        await site.Cluster.FillAsync("a", "key/", 5);
        await site.Cluster.ExecuteAsync("a", new EraseHistoryCommand());
        await Poll.UntilAsync("a truncation", async () => (await site.ReadRowsAsync())[0].Number > 1);
        await site.Cluster.StopAsync("a");
        var first = (await site.ReadRowsAsync())[0].Number;
        DiskDamage.SetIdentityField(site.Cluster.DirectoryOf("a"), "deleted-through", first - 2);

        var refusal = Assert.Throws<MemberStartupException>(() => site.Start("a", ["a"]));

        Assert.Contains($"lacks the records before {first}", refusal.Message, StringComparison.Ordinal);
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData(Sqlite)]
    [InlineData(Postgres)]
    public async Task A_second_process_is_refused_and_changes_nothing(string provider)
    {
        await using var site = new Site(await DatabaseAsync(provider));
        var cluster = site.Cluster;
        await site.FormAsync("a");
        await cluster.StopAsync("a");
        var copy = cluster.DirectoryOf("copy");
        DiskDamage.Copy(cluster.DirectoryOf("a"), copy);
        await site.FormAsync("a");
        await cluster.PutAsync("a", "key", "value");
        var before = await DescribeAsync();

        var refusal = Assert.Throws<MemberStartupException>(() =>
            cluster.Start("a", ["a"], adjust: settings => settings with { Sql = site.Sql, DataDirectory = copy })
        );

        Assert.Contains("run only one copy of a member", refusal.Message, StringComparison.Ordinal);
        Assert.Equal(before, await DescribeAsync());
        await cluster.PutAsync("a", "key", "later");

        // The rightful member may write meanwhile, so this lists the writers instead of the rows.
        async Task<object?[]> DescribeAsync() =>
            [
                await site.ExecuteAsync("SELECT count(DISTINCT writer_uuid) FROM paxosstore_journal"),
                .. Directory
                    .GetFiles(copy, "*", SearchOption.AllDirectories)
                    .Order()
                    .Select(file => $"{file} {File.ReadAllText(file, Encoding.Latin1)}"),
            ];
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_stops_if_another_process_has_written_while_it_had_no_session()
    {
        const string Append = """
            INSERT INTO paxosstore_journal (deleted, persistence_id, sequence_number, created, message, writer_uuid)
            SELECT deleted, persistence_id, sequence_number + 1, created, message, 'other' FROM paxosstore_journal
            ORDER BY sequence_number DESC LIMIT 1
            """;
        await using var site = new Site(await DatabaseAsync(Postgres));
        await site.FormAsync("a");

        await site.ExecuteAsync($"BEGIN; LOCK TABLE paxosstore_journal; {Append}; {EndSessions}; COMMIT");

        var reason = await site.Cluster.FailureAsync("a");
        Assert.Contains("another process has written", reason, StringComparison.Ordinal);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_does_not_wait_for_the_lock_of_its_own_broken_session()
    {
        var sql = await DatabaseAsync(Postgres);
        using var network = new SocketRelay(sql.Connection);
        await using var site = new Site(sql with { Connection = network.Connection });
        await site.FormAsync("a");

        network.Abandon();

        await site.Cluster.PutAsync("a", "key", "value");
        Assert.DoesNotContain("has locked the journal", site.Cluster.CollectLogs(), StringComparison.Ordinal);
    }

    /// <summary>Takes as long as PostgreSQL keeps a silent session.</summary>
    [SkippableFact]
    [Trait("Suite", "Long")]
    [Trait("Shard", "Nightly")]
    public async Task A_member_starts_again_after_a_crash_of_its_host_has_left_the_lock_behind()
    {
        var sql = await DatabaseAsync(Postgres);
        using var network = new SocketRelay(sql.Connection);
        var settings = Settings(sql);
        var remote = settings with { Sql = sql with { Connection = network.Connection } };
        await using (var member = PaxosMember.Start(remote, NullLogger.Instance))
        {
            await member.Ready.WaitAsync(MaxWait);
            network.Crash();
        }

        var log = new FakeLogger();
        using var minute = new CancellationTokenSource(TimeSpan.FromMinutes(1));
        await using var restarted = PaxosMember.Start(settings, log, cancellation: minute.Token);
        await restarted.Ready.WaitAsync(MaxWait);
        Assert.Contains(log.Lines(), line => line.Contains("has locked the journal", StringComparison.Ordinal));
    }

    private static bool IsWaiting(string line) =>
        line.Contains("waits for the journal's database", StringComparison.Ordinal);
}
