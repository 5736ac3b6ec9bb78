using System.IO.Compression;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Tests.Lifecycle.Startup;
using PaxosStore.Sql;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Sql;

// Akka.Persistence.Sql owns the table, so an upgrade of that package could change it. Each fixture holds a data
// directory, and the table with its rows: SQLite's file, or a dump of PostgreSQL. Never replace that of a frozen level.
public sealed partial class SqlStorageTests
{
    private const string DumpName = "journal.sql";

    private static readonly string Fixtures = Path.Combine(Repository.Root, "tests/PaxosStore.Node.Tests/Fixtures");

    [SkippableTheory]
    [Trait("Suite", "Long")]
    [InlineData(Sqlite, "sqlite")]
    [InlineData(Postgres, "postgresql")]
    public async Task A_member_reads_and_continues_the_rows_of_every_level(string provider, string name)
    {
        var latest = Path.Combine(Fixtures, $"level-{FeatureLevel.Frozen}.{name}.zip");
        if (!File.Exists(latest))
        {
            await RecordAsync(await DatabaseAsync(provider), latest);
            Assert.Fail($"The latest level had no fixture. Commit {latest}.");
        }

        foreach (var archive in Directory.GetFiles(Fixtures, $"level-*.{name}.zip"))
        {
            Directory.Delete(_path, recursive: true);
            await ZipFile.ExtractToDirectoryAsync(archive, _path);
            var sql = await DatabaseAsync(provider);
            if (sql.IsServer)
            {
                var database = new NpgsqlConnectionStringBuilder(sql.Connection).Database!;
                await server.ExecuteAsync(database, await File.ReadAllTextAsync(Path.Combine(_path, DumpName)));
            }

            var settings = Settings(sql);
            await using (var member = PaxosMember.Start(settings, NullLogger.Instance))
            {
                await member.Ready.WaitAsync(MaxWait);
                await member.Store.ExecuteAsync(Commands.Put("new", "row"), CancellationToken.None);
                if (Path.GetFileName(archive).StartsWith("level-1.", StringComparison.Ordinal))
                {
                    await using var site = new Site(sql);
                    await Poll.UntilAsync("the journal has moved", async () =>
                        await site.ExecuteAsync("SELECT count(*) FROM journal") is 0L
                    );
                }
            }

            await using var restarted = PaxosMember.Start(settings, NullLogger.Instance);
            await restarted.Ready.WaitAsync(MaxWait);
            string[] keys = ["old", "recorded", "new"];
            Assert.Equal(
                ["snapshot", "row", "row"],
                keys.Select(key => Commands.Text(restarted.Store.View.Range(Commands.Range(key))))
            );
        }
    }

    private async Task RecordAsync(SqlStorage sql, string archive)
    {
        await using (var member = PaxosMember.Start(Settings(sql), NullLogger.Instance))
        {
            await member.Ready.WaitAsync(MaxWait);
            await member.Store.ExecuteAsync(Commands.Put("old", "snapshot"), CancellationToken.None);
            await member.Store.ExecuteAsync(new EraseHistoryCommand(), CancellationToken.None);
            await UntilAsync(() => File.ReadLines(Path.Combine(_path, "identity")).All(l => l != "deleted-through=0"));
            await member.Store.ExecuteAsync(Commands.Put("recorded", "row"), CancellationToken.None);
        }

        Assert.NotEmpty(DiskDamage.Snapshots(_path));
        if (sql.IsServer)
        {
            var database = new NpgsqlConnectionStringBuilder(sql.Connection);
            string[] options = ["--inserts", "--no-owner", "-U", "postgres", "-h", database.Host!, database.Database!];
            var dump = (await Programs.RunAsync($"{PostgresServer.Binaries}/pg_dump", options)).EnsureSuccess();

            // Only psql understands the lines with a backslash.
            var statements = dump.Split('\n').Where(line => !line.StartsWith('\\'));
            await File.WriteAllLinesAsync(Path.Combine(_path, DumpName), statements);
        }

        await ZipFile.CreateFromDirectoryAsync(_path, archive);
    }
}
