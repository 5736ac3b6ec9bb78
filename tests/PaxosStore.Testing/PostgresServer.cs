using Npgsql;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing;

/// <summary>
/// A PostgreSQL server in a temporary folder, reached through a socket there. Disposing stops and removes it.
/// </summary>
public sealed class PostgresServer : IAsyncLifetime
{
    /// <summary>The directory of PostgreSQL's programs.</summary>
    public const string Binaries = "/usr/lib/postgresql/15/bin";

    private string _folder = "";
    private BackgroundProcess? _process;
    private int _databases;

    /// <summary>Skips the test if PostgreSQL is missing; fails it if PAXOSSTORE_REQUIRE_ALL=1.</summary>
    public static void Require() => Programs.Require(Path.Combine(Binaries, "initdb"));

    public async Task InitializeAsync()
    {
        if (!File.Exists(Path.Combine(Binaries, "initdb")))
        {
            return;
        }

        // A short name: the path of a socket may have about a hundred characters.
        _folder = Directory.CreateTempSubdirectory("pxpg-").FullName;
        if (Environment.IsPrivilegedProcess)
        {
            await RunAsync("chown", Unprivileged, _folder);
        }

        await RunAsync([
            .. AsUser,
            Path.Combine(Binaries, "initdb"),
            "-D",
            Path.Combine(_folder, "data"),
            "-U",
            "postgres",
            "-A",
            "trust",
            "--no-sync",
        ]);
        await StartAsync();
    }

    /// <summary>Ends the server as a crash does, without a checkpoint.</summary>
    public Task CrashAsync() => _process!.StopAsync(Signals.Quit);

    /// <summary>Starts the server and waits until it answers.</summary>
    public async Task StartAsync()
    {
        _process?.Dispose();
        _process = Start([
            .. AsUser,
            Path.Combine(Binaries, "postgres"),
            "-D",
            Path.Combine(_folder, "data"),
            "-k",
            _folder,
            "-c",
            "listen_addresses=",
            "-c",
            "shared_buffers=16MB",
        ]);
        await Poll.RetryAsync(
            () => ExecuteAsync("postgres", "SELECT 1"),
            e => e is NpgsqlException && !_process.HasExited
        );
    }

    public async Task DisposeAsync()
    {
        if (_process is null)
        {
            return;
        }

        NpgsqlConnection.ClearAllPools();

        // SIGINT makes it disconnect its clients and stop at once.
        await _process.StopAsync(Signals.Interrupt);
        _process.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    /// <summary>Creates an empty database.</summary>
    /// <returns>Its connection string.</returns>
    public async Task<string> NewDatabaseAsync()
    {
        var name = $"test{Interlocked.Increment(ref _databases)}";
        await ExecuteAsync("postgres", $"CREATE DATABASE {name}");
        return Connection(name);
    }

    public async Task ExecuteAsync(string database, string sql)
    {
        await using var connection = new NpgsqlConnection(Connection(database) + ";Pooling=false");
        await connection.OpenAsync();
        await using var command = connection.CreateCommand();
#pragma warning disable CA2100 // constants of these tests
        command.CommandText = sql;
#pragma warning restore CA2100
        await command.ExecuteNonQueryAsync();
    }

    private BackgroundProcess Start(string[] command) => new(Path.Combine(_folder, "log"), command);

    private string Connection(string database) => $"Host={_folder};Database={database};Username=postgres";

    /// <summary>PostgreSQL refuses to run as root.</summary>
    private static string[] AsUser =>
        Environment.IsPrivilegedProcess
            ? ["setpriv", $"--reuid={Unprivileged}", $"--regid={Unprivileged}", "--clear-groups"]
            : [];

    private static string Unprivileged =>
        File.ReadLines("/etc/passwd").Any(l => l.StartsWith("postgres:", StringComparison.Ordinal))
            ? "postgres"
            : "daemon";

    private static async Task RunAsync(params string[] command)
    {
        var result = await Programs.RunAsync(command[0], command[1..], timeout: TimeSpan.FromMinutes(2));
        result.EnsureSuccess();
    }
}
