using System.Diagnostics;
using Npgsql;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing;

/// <summary>
/// A PostgreSQL server in a temporary folder, reached through a socket there. Disposing stops and removes it.
/// </summary>
public sealed class PostgresServer : IAsyncLifetime
{
    private const string Programs = "/usr/lib/postgresql/15/bin";

    private string _folder = "";
    private Process? _process;
    private int _databases;

    /// <summary>Skips the test if PostgreSQL is missing; fails it if PAXOSSTORE_REQUIRE_ALL=1.</summary>
    public static void Require()
    {
        const string missing = "PostgreSQL 15 is not installed (scripts/install-test-tools.sh)";
        if (File.Exists(Path.Combine(Programs, "initdb")))
        {
            return;
        }

        if (TestEnvironment.RequiresAll)
        {
            throw new InvalidOperationException(missing);
        }

        Skip.If(true, missing);
    }

    public async Task InitializeAsync()
    {
        if (!File.Exists(Path.Combine(Programs, "initdb")))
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
            Path.Combine(Programs, "initdb"),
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
    public async Task CrashAsync()
    {
        await RunAsync("kill", "-QUIT", _process!.Id.ToString());
        await _process.WaitForExitAsync();
    }

    /// <summary>Starts the server and waits until it answers.</summary>
    public async Task StartAsync()
    {
        _process?.Dispose();
        _process = Start([
            .. AsUser,
            Path.Combine(Programs, "postgres"),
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
        if (!_process.HasExited)
        {
            await RunAsync("kill", "-INT", _process.Id.ToString());
        }

        await _process.WaitForExitAsync();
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
        using var process = Start(command);
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
        {
            throw new InvalidOperationException($"{string.Join(' ', command)} exited with code {process.ExitCode}");
        }
    }

    private static Process Start(string[] command)
    {
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        var process = Process.Start(start)!;
        process.OutputDataReceived += (_, _) => { };
        process.ErrorDataReceived += (_, _) => { };
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        return process;
    }
}
