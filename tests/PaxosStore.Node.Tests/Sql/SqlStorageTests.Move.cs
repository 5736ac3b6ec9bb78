using System.Text.RegularExpressions;
using Akka.Configuration;
using Npgsql;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Lifecycle.Startup;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Sql;

// Version 0.1 keeps its journals in the table "journal", which is also that of an Akka application.
public sealed partial class SqlStorageTests
{
    private const string Moved = "moved the journal";
    private const string CountFormerRows = "SELECT count(*) FROM journal WHERE manifest <> 'event'";

    private const string AddEvents = """
        INSERT INTO journal (deleted, persistence_id, sequence_number, created, message, manifest)
        VALUES (false, 'cart-1', 1, 0, '', 'event'), (false, 'acceptor-of-orders', 1, 0, '', 'event')
        """;

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData(Sqlite)]
    [InlineData(Postgres)]
    public async Task A_new_member_leaves_the_table_of_an_application_alone(string provider)
    {
        await using var site = new Site(await DatabaseAsync(provider));
        await site.ExecuteAsync("CREATE TABLE journal (persistence_id text, sequence_number bigint)");

        await site.FormAsync("a");
        await site.Cluster.PutAsync("a", "key", Secret);

        Assert.Equal([site.JournalOf("a")], await site.FindAsync(Secret));
        Assert.Equal(0L, await site.ExecuteAsync("SELECT count(*) FROM journal"));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_starts_beside_a_table_that_it_may_not_read()
    {
        var sql = await DatabaseAsync(Postgres);
        await using var owner = new Site(sql) { Adjust = AsFirstVersion };
        await owner.FormAsync("a");
        await owner.ExecuteAsync("CREATE ROLE neighbor LOGIN; GRANT CREATE ON SCHEMA public TO neighbor");
        await using var site = new Site(sql with { Connection = $"{sql.Connection};Username=neighbor" });

        await site.FormAsync("a");

        await site.JournalsAreAsync(site.JournalOf("a"));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_role_that_may_not_create_the_table_is_told_the_documented_statement()
    {
        var sql = await DatabaseAsync(Postgres);
        await using var administrator = new Site(sql);
        await administrator.ExecuteAsync("CREATE ROLE app LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC");
        await using var site = new Site(sql with { Connection = $"{sql.Connection};Username=app" });
        var documented = ReadDocumentedSql()[0];

        var refusal = Assert.Throws<MemberStartupException>(() => site.Start("a", ["a"]));
        Assert.Contains(Plain(documented.Split(';')[0]), Plain(refusal.Message), StringComparison.Ordinal);
        await administrator.ExecuteAsync(documented);

        await site.FormAsync("a");
        await site.Cluster.PutAsync("a", "key", Secret);
        await site.RestartAsync("a");
        Assert.Equal(Secret, await site.Cluster.GetAsync("a", "key"));

        static string Plain(string statement) => Regex.Replace(statement, @"[\s""]", "");
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_table_that_shares_a_sequence_gets_its_own_as_documented()
    {
        await using var site = new Site(await DatabaseAsync(Postgres));
        var documented = ReadDocumentedSql();
        var former = documented[0]
            .Split(';')[0]
            .Replace("paxosstore_journal", "journal", StringComparison.Ordinal)
            .Replace("bigint GENERATED ALWAYS AS IDENTITY", "bigserial", StringComparison.Ordinal);
        await site.ExecuteAsync($"{former}; CREATE TABLE paxosstore_journal (LIKE journal INCLUDING ALL)");
        await site.FormAsync("a");

        await site.ExecuteAsync($"{documented[1]} DROP TABLE journal");
        await site.RestartAsync("a");

        await site.Cluster.PutAsync("a", "key", Secret);
        Assert.Equal([site.JournalOf("a")], await site.FindAsync(Secret));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task Journals_move_at_the_upgrade_and_the_first_version_refuses_the_directories()
    {
        await using var site = new Site(await DatabaseAsync(Postgres)) { Adjust = AsFirstVersion };
        var cluster = site.Cluster;
        await site.FormAsync(Three);
        await site.ExecuteAsync(AddEvents);
        var journals = Three.Select(site.JournalOf).ToArray();

        await cluster.FillAsync("a", "early/", 5);

        site.Adjust = settings => settings;
        await site.RestartAsync(Three);

        await cluster.FillAsync("a", "moving/", 20);
        await Task.WhenAll(Three.Select(name => cluster.LogsAsync(name, Moved)));
        await site.JournalsAreAsync(journals);
        Assert.Equal(0L, await site.ExecuteAsync(CountFormerRows));
        Assert.Equal(2L, await site.ExecuteAsync("SELECT count(*) FROM journal"));
        Assert.DoesNotContain(WentBack, cluster.CollectLogs(), StringComparison.Ordinal);
        await site.RestartAsync(Three);
        await site.AssertFilledAsync("early/", 5);
        await site.AssertFilledAsync("moving/", 20);

        await cluster.StopAsync("a");
        site.Adjust = AsFirstVersion;
        var refusal = Assert.Throws<MemberStartupException>(() => site.Start("a", Three));
        Assert.Contains("needs feature level", refusal.Message, StringComparison.Ordinal);
    }

    /// <summary>A trigger ends each page's transaction between its two statements, and the member crashes.</summary>
    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData(Sqlite)]
    [InlineData(Postgres)]
    public async Task A_move_that_is_interrupted_at_each_page_loses_nothing(string provider)
    {
        await using var site = new Site(await DatabaseAsync(provider)) { Adjust = AsFirstVersion };
        var cluster = site.Cluster;
        await site.FormAsync("a");
        await cluster.PutAsync("a", "first", new string('1', 1_100_000));
        await cluster.PutAsync("a", "second", new string('2', 1_100_000));
        await cluster.StopAsync("a");
        var large = "FROM journal WHERE length(message) > 1000000";
        var second = await site.ExecuteAsync($"SELECT max(sequence_number) {large}");
        var first = await site.ExecuteAsync($"SELECT min(sequence_number) {large}");
        site.Adjust = settings => settings;

        foreach (var (blocked, key) in new[] { ($">= {second}", "none"), ($"= {first}", "some"), ("= 1", "most") })
        {
            await RefuseDeletionAsync(site, blocked);
            var before = CountRefusals();
            await site.FormAsync("a");
            await UntilAsync(() => CountRefusals() > before);
            await cluster.PutAsync("a", key, "moved");
            cluster["a"].Abort();
            await cluster.StopAsync("a");
            Assert.NotNull(await site.ExecuteAsync($"SELECT 1 FROM journal WHERE sequence_number {blocked}"));
            Assert.Equal(key == "none", await site.ReadRowsAsync() is []);
            var stopped = TestMember.Settings($"data-dir = \"{cluster.DirectoryOf("a")}\"") with { Sql = site.Sql };
            using var offline = OfflineLog.Read(stopped, long.MaxValue);
            Assert.Null(offline.FindObstacleToRecovery());
            await site.ExecuteAsync(site.Sql.IsServer ? "DROP FUNCTION refuse CASCADE" : "DROP TRIGGER refuse");
        }

        await site.FormAsync("a");
        await cluster.LogsAsync("a", Moved);
        await site.RestartAsync("a");
        var numbers = (await site.ReadRowsAsync()).Select(row => (int)row.Number).ToList();
        Assert.Equal(Enumerable.Range(1, numbers.Count), numbers);
        Assert.Equal(0L, await site.ExecuteAsync("SELECT count(*) FROM journal"));
        Assert.Equal(new string('1', 1_100_000), await cluster.GetAsync("a", "first"));
        foreach (var key in new[] { "none", "some", "most" })
        {
            Assert.Equal("moved", await cluster.GetAsync("a", key));
        }

        int CountRefusals() => cluster.LogOf("a").Count(line => line.Contains("can't move", StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Rows_that_return_with_a_backup_of_the_applications_table_do_no_harm()
    {
        await using var site = new Site(await DatabaseAsync(Sqlite)) { Adjust = AsFirstVersion };
        var cluster = site.Cluster;
        await site.FormAsync("a");
        await cluster.StopAsync("a");
        await site.ExecuteAsync("CREATE TABLE backup AS SELECT * FROM journal");
        site.Adjust = settings => settings;
        await site.FormAsync("a");
        await cluster.LogsAsync("a", Moved);
        await cluster.FillAsync("a", "key/", 5);

        // The first time, the journal still has these rows. The second time, it has truncated them and more.
        for (var restores = 0; restores < 2; restores++)
        {
            await cluster.StopAsync("a");
            await site.ExecuteAsync("INSERT INTO journal SELECT * FROM backup");
            await site.FormAsync("a");
            var last = (await site.ReadRowsAsync())[^1].Number;
            await cluster.ExecuteAsync("a", new EraseHistoryCommand());
            await Poll.UntilAsync("a truncation", async () => (await site.ReadRowsAsync())[0].Number > last);
            Assert.Equal(0L, await site.ExecuteAsync("SELECT count(*) FROM journal"));
        }

        await site.AssertFilledAsync("key/", 5);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_journal_in_the_former_table_prevents_a_bootstrap_and_can_be_deleted()
    {
        await using var site = new Site(await DatabaseAsync(Sqlite)) { Adjust = AsFirstVersion };
        await site.FormAsync("a");
        await site.ExecuteAsync(AddEvents);
        await site.UnmountAsync("a");
        site.Adjust = settings => settings;

        var refusal = Assert.Throws<MemberStartupException>(() => site.Start("a", ["a"]));

        Assert.Contains(LostDirectory, refusal.Message, StringComparison.Ordinal);
        var table = site.Sql.OpenTable(Config.Empty);
        var journal = Assert.Single(await table.ListAsync(), journal => journal.Owner is not null);
        Assert.StartsWith("DELETE FROM \"journal\" ", journal.Deletion, StringComparison.Ordinal);
        Assert.False(await table.DeleteAsync(journal with { LastWrite = journal.LastWrite - 1 }));
        Assert.True(await table.DeleteAsync(journal));
        Assert.Equal(2L, await site.ExecuteAsync("SELECT count(*) FROM journal"));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_table_that_the_user_has_named_stays()
    {
        await using var site = new Site(await DatabaseAsync(Sqlite)) { Adjust = AsFirstVersion };
        await site.FormAsync("a");
        await site.Cluster.PutAsync("a", "key", "value");
        site.Adjust = settings => InTable("journal", settings);

        await site.RestartAsync("a");

        Assert.Equal(FeatureLevel.Latest, site.ReadIdentity("a").FeatureLevel);
        Assert.Equal("value", await site.Cluster.GetAsync("a", "key"));
        Assert.Null(await site.ExecuteAsync("SELECT name FROM sqlite_schema WHERE name LIKE 'paxosstore%'"));
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_member_finds_the_host_that_accepts_writes()
    {
        var sql = await DatabaseAsync(Postgres);
        var connection = new NpgsqlConnectionStringBuilder(sql.Connection);
        var standby = new PostgresServer();
        try
        {
            await standby.InitializeAsync();
            await standby.ExecuteAsync("postgres", $"CREATE DATABASE {connection.Database}");
            await standby.ExecuteAsync("postgres", "ALTER ROLE postgres SET default_transaction_read_only = on");
            connection.Host = $"{new NpgsqlConnectionStringBuilder(standby.Connection("")).Host},{connection.Host}";
            await using var primary = new Site(sql);
            await using var site = new Site(sql with { Connection = connection.ConnectionString });

            await site.FormAsync("a").WaitAsync(MaxWait);
            await primary.ExecuteAsync(EndSessions);
            await site.Cluster.PutAsync("a", "key", Secret);

            Assert.Equal([site.JournalOf("a")], await primary.FindAsync(Secret));
        }
        finally
        {
            await standby.DisposeAsync();
        }
    }

    private static string[] ReadDocumentedSql() =>
        [
            .. File.ReadAllText(Path.Combine(Repository.Root, "docs/reference/storage.md"))
                .Split("```sql")[1..]
                .Select(block => block.Split("```")[0]),
        ];

    /// <summary>Such a member writes the same rows as version 0.1, and refuses the same directories.</summary>
    private static MemberSettings AsFirstVersion(MemberSettings settings) =>
        InTable("journal", settings) with
        {
            MaxFeatureLevel = FeatureLevel.Initial,
        };

    private static MemberSettings InTable(string name, MemberSettings settings) =>
        settings with
        {
            AkkaOverrides = ConfigurationFactory
                .ParseString($"akka.persistence.journal.sql.default.journal.table-name = {name}")
                .WithFallback(settings.AkkaOverrides),
        };

    private static Task<object?> RefuseDeletionAsync(Site site, string numbers)
    {
        var trigger =
            $"CREATE TRIGGER refuse AFTER DELETE ON journal FOR EACH ROW WHEN (OLD.sequence_number {numbers})";

        // Of SQLite's errors that a trigger can cause, only a missing table does not stop the member.
        return site.ExecuteAsync(
            site.Sql.IsServer
                ? "CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''refused''; END'; "
                    + $"{trigger} EXECUTE FUNCTION refuse()"
                : $"{trigger} BEGIN SELECT RAISE(ABORT, 'no such table'); END"
        );
    }
}
