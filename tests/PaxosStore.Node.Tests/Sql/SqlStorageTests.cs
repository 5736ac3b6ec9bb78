using Microsoft.Data.Sqlite;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Tests.Lifecycle.Startup;
using PaxosStore.Sql;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Sql;

/// <summary>Tests members that are configured to store their journal in a SQL database.</summary>
public sealed partial class SqlStorageTests(PostgresServer server) : IClassFixture<PostgresServer>, IDisposable
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(30);

    private readonly string _path = Directory.CreateTempSubdirectory("paxosstore-sql-").FullName;

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("SQLite.MS")]
    [InlineData("PostgreSQL.15")]
    public async Task Writes_survive_a_restart(string provider)
    {
        var settings = Settings(await DatabaseAsync(provider));
        for (var round = 0; round < 3; round++)
        {
            await using var member = PaxosMember.Start(settings, NullLogger.Instance);
            await member.Ready.WaitAsync(MaxWait);
            for (var i = 0; i < 60; i++)
            {
                var key = $"{round}/{i}";
                var put = new WriteCommand(new PutOp(Bytes(key), Bytes(key)));
                await member.Store.ExecuteAsync(put, CancellationToken.None).AsTask().WaitAsync(MaxWait);
            }

            var view = await member
                .Store.ReadAsync(ReadConsistency.Linearizable, CancellationToken.None)
                .AsTask()
                .WaitAsync(MaxWait);
            Assert.Equal(
                (round + 1) * 60,
                view.Range(new RangeOp(new KeyRange(new byte[1], ReadOnlyMemory<byte>.Empty))).Count
            );
        }

        Assert.False(Directory.Exists(DataDirectory.GetJournalPath(_path)));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_damaged_row_hides_no_later_write_from_a_recovery()
    {
        var sql = await DatabaseAsync("SQLite.MS");
        var settings = Settings(sql);
        await using (var member = PaxosMember.Start(settings, NullLogger.Instance))
        {
            await member.Ready.WaitAsync(MaxWait);
            await member.Store.ExecuteAsync(Commands.Put("early", "MARKER"), CancellationToken.None);
            for (var i = 0; i < 50; i++)
            {
                await member.Store.ExecuteAsync(Commands.Put("late", $"{i}"), CancellationToken.None);
            }

            await UntilAsync(() => Directory.Exists(Path.Combine(_path, "snapshots")));
            await UntilAsync(() => DiskDamage.Snapshots(_path).Length > 0);
            await member.Store.ExecuteAsync(Commands.Put("late", "last"), CancellationToken.None);
        }

        await using (var database = new SqliteConnection($"{sql.Connection};Pooling=false"))
        {
            await database.OpenAsync();
            await using var damage = database.CreateCommand();
            damage.CommandText =
                "UPDATE paxosstore_journal SET message = substr(message, 1, 20) WHERE instr(message, CAST('MARKER' AS BLOB))";
            Assert.Equal(1, await damage.ExecuteNonQueryAsync());
        }

        Directory.Delete(await DiskDamage.RecoverAsync(_path, sql), recursive: true);
        await using var recovered = PaxosMember.Start(settings, NullLogger.Instance);
        await recovered.Ready.WaitAsync(MaxWait);
        Assert.Equal("last", Commands.Text(recovered.Store.View.Range(Commands.Range("late"))));
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("SQLite.MS")]
    [InlineData("PostgreSQL.15")]
    public async Task The_largest_value_survives_a_restart(string provider)
    {
        var settings = Settings(await DatabaseAsync(provider)) with { RequestTimeout = MaxWait };
        var value = new string('x', Kv.CommandCodec.MaxRequestBytes);
        await using (var member = PaxosMember.Start(settings, NullLogger.Instance))
        {
            await member.Ready.WaitAsync(MaxWait);
            await member.Store.ExecuteAsync(Commands.Put("key", value), CancellationToken.None);
        }

        await using var restarted = PaxosMember.Start(settings, NullLogger.Instance);
        await restarted.Ready.WaitAsync(MaxWait);
        Assert.Equal(value, Commands.Text(restarted.Store.View.Range(Commands.Range("key"))));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Members_can_start_concurrently_on_one_empty_database()
    {
        var sql = await DatabaseAsync("PostgreSQL.15");
        var members = await Task.WhenAll(
            Enumerable
                .Range(0, 3)
                .Select(n =>
                    Task.Run(() =>
                        PaxosMember.Start(
                            Settings(sql) with
                            {
                                ClusterToken = $"token-{n}",
                                DataDirectory = Path.Combine(_path, $"{n}"),
                            },
                            NullLogger.Instance
                        )
                    )
                )
        );
        try
        {
            await Task.WhenAll(members.Select(n => n.Ready)).WaitAsync(MaxWait);
        }
        finally
        {
            foreach (var member in members)
            {
                await member.DisposeAsync();
            }
        }
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task An_idle_member_reports_a_crash_of_the_database_and_continues_after_it()
    {
        // Without its peer and without a leader, the member writes nothing, so the crash interrupts no write.
        var sql = await DatabaseAsync("PostgreSQL.15");
        var (first, second) = (Settings(sql), Settings(sql));
        var members = new Dictionary<string, Uri> { ["a"] = first.ListenPeerUrl, ["b"] = second.ListenPeerUrl };
        using var log = FakeLogs.Warnings();
        await using var member = PaxosMember.Start(Member(first, "a"), log.CreateLogger("a"));
        var identity = Path.Combine(_path, "a", DataDirectory.IdentityName);
        await using (PaxosMember.Start(InProcessCluster.ListenUntilCalled(Member(second, "b")), NullLogger.Instance))
        {
            await UntilAsync(() =>
                File.Exists(identity) && IdentityFile.Decode(File.ReadAllText(identity))!.HasJournal
            );
        }

        // The member may still record what its peer has sent last.
        await UntilAsync(() =>
            member.Store.Status is { LeaderId: 0 } status && status.Members.Any(m => m.IsUnreachable)
        );
        await server.CrashAsync();
        try
        {
            await UntilAsync(() =>
                member.Store.Status.DiskProblem?.Contains("database", StringComparison.Ordinal) == true
            );
            Assert.Contains(log.Lines(), line => line.Contains("database can't be used", StringComparison.Ordinal));
        }
        finally
        {
            await server.StartAsync();
        }

        await UntilAsync(() => member.Store.Status.DiskProblem is null);
        await using var peer = PaxosMember.Start(Member(second, "b"), log.CreateLogger("b"));
        await Poll.UntilAsync(
            "the member is ready",
            () => member.Ready.IsCompletedSuccessfully,
            details: () => string.Join('\n', log.Lines())
        );
        await member.Store.ExecuteAsync(Commands.Put("after", "1"), CancellationToken.None);

        MemberSettings Member(MemberSettings settings, string name) =>
            settings with
            {
                Name = name,
                DataDirectory = Path.Combine(_path, name),
                InitialCluster = members,
            };
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_write_that_the_database_refuses_is_not_acknowledged_until_the_cause_is_mended()
    {
        await using var site = new Site(await DatabaseAsync("PostgreSQL.15"));
        await site.FormAsync("a");
        Task write;
        await using (
            await site.ConfigureAsync("ALTER SCHEMA public RENAME TO hidden", "ALTER SCHEMA hidden RENAME TO public")
        )
        {
            write = site.Cluster.PutAsync("a", "key", "value");
            await site.Cluster.LogsAsync("a", "does not exist");
            Assert.False(write.IsCompleted);
        }

        await write;
        await site.RestartAsync("a");
        Assert.Equal("value", await site.Cluster.GetAsync("a", "key"));
    }

    [Fact]
    public async Task A_SQLite_file_may_lie_in_a_data_directory_that_does_not_exist_yet()
    {
        var directory = Path.Combine(_path, "new");
        var settings = Settings(new SqlStorage("SQLite.MS", $"Data Source={Path.Combine(directory, "any.db")}"));
        await using var member = PaxosMember.Start(settings with { DataDirectory = directory }, NullLogger.Instance);
        await member.Ready.WaitAsync(MaxWait);
    }

    [Theory]
    [InlineData("Data Source=/nowhere/any.db", "create it")]
    [InlineData("Data Source=:memory:", "Data Source=<file>")]
    [InlineData("Data Source=any;Mode=Memory", "Data Source=<file>")]
    [InlineData("Host=db", "Data Source=<file>")]
    public void A_SQLite_connection_without_a_usable_file_is_refused(string connection, string step)
    {
        var settings = Settings(new SqlStorage("SQLite.MS", connection));
        var error = Assert.Throws<MemberStartupException>(() => PaxosMember.Start(settings, NullLogger.Instance));
        Assert.Contains(step, error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_invalid_connection_string_is_refused_without_revealing_the_password()
    {
        var settings = Settings(new SqlStorage("PostgreSQL.15", "Host=db;Password=x;canary=y"));
        var reason = Assert
            .Throws<MemberStartupException>(() => PaxosMember.Start(settings, NullLogger.Instance))
            .Message;
        Assert.Contains("connection string is invalid", reason, StringComparison.Ordinal);
        Assert.DoesNotContain("canary", reason + settings, StringComparison.Ordinal);
    }

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData("Username=unknown")]
    [InlineData("Database=unknown")]
    public async Task A_start_does_not_wait_for_a_server_that_refuses_it(string setting)
    {
        var sql = await DatabaseAsync("PostgreSQL.15");
        var settings = Settings(sql with { Connection = $"{sql.Connection};{setting}" });
        var error = Assert.Throws<MemberStartupException>(() => PaxosMember.Start(settings, NullLogger.Instance));
        Assert.Contains("\"unknown\" does not exist", error.Message, StringComparison.Ordinal);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_missing_privilege_is_named()
    {
        var sql = await DatabaseAsync("PostgreSQL.15");
        await server.ExecuteAsync("postgres", "CREATE ROLE guest LOGIN");
        await using var administrator = new Site(sql);
        await administrator.ExecuteAsync(ReadDocumentedSql()[0].Split(';')[0]);
        var settings = Settings(sql with { Connection = sql.Connection + ";Username=guest" });
        var error = Assert.Throws<MemberStartupException>(() => PaxosMember.Start(settings, NullLogger.Instance));
        Assert.Contains("permission denied", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void A_file_that_is_no_database_is_named()
    {
        var file = Path.Combine(_path, "any.db");
        File.WriteAllText(file, new string('x', 1000));
        var settings = Settings(new SqlStorage("SQLite.MS", $"Data Source={file}"));
        var error = Assert.Throws<MemberStartupException>(() => PaxosMember.Start(settings, NullLogger.Instance));
        Assert.Contains("file is not a database", error.Message, StringComparison.Ordinal);
    }

    private static Task UntilAsync(Func<bool> condition) => Poll.UntilAsync("the condition holds", condition);

    private static byte[] Bytes(string text) => System.Text.Encoding.UTF8.GetBytes(text);

    private async Task<SqlStorage> DatabaseAsync(string provider)
    {
        if (provider == "SQLite.MS")
        {
            return new SqlStorage(provider, $"Data Source={Path.Combine(_path, "any.db")}");
        }

        PostgresServer.Require();
        return new SqlStorage(provider, await server.NewDatabaseAsync());
    }

    private MemberSettings Settings(SqlStorage sql)
    {
        var url = new Uri($"http://127.0.0.1:{FreePorts.One()}");
        return TestMember.Settings($"data-dir = \"{_path}\"\nsnapshot-count = 40") with
        {
            ListenPeerUrl = url,
            AdvertisePeerUrl = url,
            InitialCluster = new Dictionary<string, Uri> { ["solo"] = url },
            Sql = sql,
        };
    }
}
