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
    private int _failovers;

    /// <summary>Gets the size of the server's cache. PostgreSQL's own default is 128MB.</summary>
    public string SharedBuffers { get; init; } = "16MB";

    /// <summary>Gets the server's main process.</summary>
    public int ProcessId => _process!.Id;

    /// <summary>Gets the data directory of the current primary.</summary>
    private string Data => Path.Combine(_folder, $"data{_failovers}");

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
            Data,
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
        _process = Start(Data, socketFolder: _folder);
        await Poll.RetryAsync(
            () => ExecuteAsync("postgres", "SELECT 1"),
            e => e is NpgsqlException && !_process.HasExited
        );
    }

    /// <summary>Closes all connections, as a proxy or a maintenance job does.</summary>
    public Task DropConnectionsAsync() =>
        ExecuteAsync(
            "postgres",
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
                + "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()"
        );

    /// <summary>
    /// Adds a synchronous replica, and crashes the server. The next <see cref="StartAsync"/> promotes that replica, at
    /// the same address.
    /// </summary>
    public async Task FailOverAsync()
    {
        var replica = Path.Combine(_folder, $"data{_failovers + 1}");
        string[] copy = ["-h", _folder, "-U", "postgres", "--checkpoint=fast", "--no-sync", "-R", "-D", replica];
        await RunAsync([.. AsUser, Path.Combine(Binaries, "pg_basebackup"), .. copy]);
        using var standby = Start(replica, socketFolder: replica);
        await ExecuteAsync("postgres", "ALTER SYSTEM SET synchronous_standby_names = '*'");
        await ExecuteAsync("postgres", "SELECT pg_reload_conf()");
        await Poll.UntilAsync("the replica is synchronous", async () =>
            await ExecuteAsync("postgres", "SELECT pid FROM pg_stat_replication WHERE sync_state = 'sync'") is not null
        );

        // The checkpointer applies the setting for all sessions. The replica confirms the next commit only after the
        // earlier ones, which did not wait for it.
        await ExecuteAsync("postgres", "CHECKPOINT");
        await ExecuteAsync("postgres", $"CREATE TABLE failover{_failovers} ()");
        await CrashAsync();
        await standby.StopAsync(Signals.Interrupt);
        File.Delete(Path.Combine(replica, "standby.signal"));
        _failovers++;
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

    /// <summary>Returns the first value of the result, or null.</summary>
    public async Task<object?> ExecuteAsync(string database, string sql)
    {
        await using var connection = new NpgsqlConnection(Connection(database) + ";Pooling=false");
        await connection.OpenAsync();
        await using var command = connection.CreateCommand();
#pragma warning disable CA2100 // constants of these tests
        command.CommandText = sql;
#pragma warning restore CA2100
        return await command.ExecuteScalarAsync();
    }

    /// <summary>Returns the connection string of a database.</summary>
    public string Connection(string database) => $"Host={_folder};Database={database};Username=postgres";

    private BackgroundProcess Start(string data, string socketFolder)
    {
        string[] options =
        [
            "-D",
            data,
            "-k",
            socketFolder,
            "-c",
            "listen_addresses=",
            "-c",
            $"shared_buffers={SharedBuffers}",
        ];
        return new(Path.Combine(_folder, "log"), [.. AsUser, Path.Combine(Binaries, "postgres"), .. options]);
    }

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
