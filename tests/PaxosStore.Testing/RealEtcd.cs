using System.Diagnostics;
using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing;

/// <summary>
/// Runs a single etcd member, or another program that accepts etcd's flags, on free ports in a temporary folder.
/// Disposal kills the process and deletes the folder.
/// </summary>
public sealed class RealEtcd : IAsyncDisposable
{
    private readonly Process _process;
    private readonly string _folder;

    private RealEtcd(Process process, string folder, string endpoint)
    {
        _process = process;
        _folder = folder;
        Endpoint = endpoint;
    }

    /// <summary>Gets the URL for clients.</summary>
    public string Endpoint { get; }

    /// <summary>
    /// Returns the reason why tests that need a real etcd cannot run here, or null if they can. With
    /// <c>PAXOSSTORE_REQUIRE_ALL=1</c> a missing etcd fails the tests.
    /// </summary>
    public static string? GetSkipReason()
    {
        if (Find("etcd") is not null)
        {
            return null;
        }

        const string reason = "No etcd found on the PATH: nothing to compare with.";
        if (TestEnvironment.RequiresAll)
        {
            throw new InvalidOperationException(reason);
        }

        return reason;
    }

    /// <summary>Returns the path of a program on the PATH, or null if there is none.</summary>
    public static string? Find(string program)
    {
        var folders = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(
            Path.PathSeparator,
            StringSplitOptions.RemoveEmptyEntries
        );
        return folders.Select(f => Path.Combine(f, program)).FirstOrDefault(File.Exists);
    }

    /// <summary>Gets a value indicating whether the process has exited.</summary>
    public bool HasExited => _process.HasExited;

    /// <summary>Gets the ID of the process.</summary>
    public int Pid => _process.Id;

    /// <summary>Starts etcd and waits until it answers.</summary>
    public static Task<RealEtcd> StartAsync(params string[] flags) =>
        StartAsync(Find("etcd") ?? throw new InvalidOperationException("No etcd found."), flags);

    /// <summary>Starts a program that takes etcd's flags and waits until it answers.</summary>
    public static async Task<RealEtcd> StartAsync(
        string program,
        string[] flags,
        CancellationToken cancellation = default
    )
    {
        var ports = FreePorts.Take(2);
        var folder = Directory.CreateTempSubdirectory("paxosstore-etcd-").FullName;
        var client = $"http://127.0.0.1:{ports[0]}";
        var peer = $"http://127.0.0.1:{ports[1]}";
        var command = Processes.Programs.GetCommand(program);
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardError = true,
            RedirectStandardOutput = true,
        };
        string[] arguments =
        [
            "--name",
            "real",
            "--data-dir",
            Path.Combine(folder, "data"),
            "--listen-client-urls",
            client,
            "--advertise-client-urls",
            client,
            "--listen-peer-urls",
            peer,
            "--initial-advertise-peer-urls",
            peer,
            "--initial-cluster",
            "real=" + peer,
            "--logger",
            "zap",
            "--log-level",
            "error",
            .. flags,
        ];
        foreach (var argument in arguments)
        {
            start.ArgumentList.Add(argument);
        }

        foreach (
            var name in start.Environment.Keys.Where(k => k.StartsWith("ETCD", StringComparison.Ordinal)).ToArray()
        )
        {
            start.Environment.Remove(name);
        }

        var process = Process.Start(start) ?? throw new InvalidOperationException("etcd did not start.");
        process.OutputDataReceived += (_, _) => { };
        process.ErrorDataReceived += (_, _) => { };
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        var etcd = new RealEtcd(process, folder, client);
        await etcd.WaitUntilReadyAsync(cancellation);
        return etcd;
    }

    private async Task WaitUntilReadyAsync(CancellationToken cancellation)
    {
        using var client = new EtcdClient(Endpoint);
        await Poll.UntilAsync($"{Endpoint} has a leader", () =>
            Poll.RetryAsync(HasLeaderAsync, e => e is RpcException && !_process.HasExited)
        );

        async Task<bool> HasLeaderAsync()
        {
            cancellation.ThrowIfCancellationRequested();
            var deadline = DateTime.UtcNow.AddSeconds(1);
            var status = await client.Maintenance.StatusAsync(
                new StatusRequest(),
                deadline: deadline,
                cancellationToken: cancellation
            );
            return status.Leader != 0;
        }
    }

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
        {
            _process.Kill();
        }

        await _process.WaitForExitAsync();
        _process.Dispose();
        Directory.Delete(_folder, recursive: true);
    }
}
