using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Tests the server under the name etcd, for programs that launch an etcd executable.</summary>
[Trait("Suite", "Long")]
public sealed class LauncherTests : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-launcher-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [SkippableFact]
    public async Task The_launcher_prints_the_version_in_etcd_format()
    {
        Target.PaxosStore.RequirePresent();

        var result = await Programs.RunAsync(CreateLink(), ["--version"]);

        Assert.Matches(@"^etcd Version: \d+\.\d+\.\d+\nPaxosStore Version: ", result.Output);
    }

    /// <summary>Uses the flags with which Patroni's own tests start etcd.</summary>
    [SkippableFact]
    public async Task The_launcher_starts_a_server_with_etcd_flags()
    {
        Target.PaxosStore.RequirePresent();
        Programs.Require(Target.Etcdctl);
        var client = FreePorts.One();
        var peer = FreePorts.One();
        string[] command =
        [
            CreateLink(),
            "--enable-v2=true",
            "--name",
            "n1",
            "-listen-client-urls",
            $"http://127.0.0.1:{client}",
            $"--advertise-client-urls=http://127.0.0.1:{client}",
            "--listen-peer-urls",
            $"http://127.0.0.1:{peer}",
            "--initial-advertise-peer-urls",
            $"http://127.0.0.1:{peer}",
            "--initial-cluster",
            $"n1=http://127.0.0.1:{peer}",
            "--logger",
            "zap",
            "--log-level=warn",
        ];
        using var process = new BackgroundProcess(Path.Combine(_directory, "log"), command, _directory);
        await WaitAsync(client);
        await process.StopAsync();

        Assert.True(Directory.Exists(Path.Combine(_directory, "n1.etcd")), "the data is not where etcd's would be");
        Assert.Equal(0, process.ExitCode);
        Assert.Contains("--enable-v2 has no effect: the v2 API is not served", process.Log, StringComparison.Ordinal);
    }

    /// <summary>An assembly has its executable beside it.</summary>
    private string CreateLink()
    {
        var executable = Target.PaxosStore.Executable.Replace(".dll", "", StringComparison.Ordinal);
        return File.CreateSymbolicLink(Path.Combine(_directory, "etcd"), Path.GetFullPath(executable)).FullName;
    }

    private static async Task WaitAsync(int port)
    {
        string[] put = [$"--endpoints=127.0.0.1:{port}", "--dial-timeout=2s", "--command-timeout=2s", "put", "k", "v"];
        ProgramResult? result = null;
        await Poll.UntilAsync(
            "etcdctl can write",
            async () => (result = await Programs.RunAsync(Target.Etcdctl, put)).Output == "OK\n",
            Timeout,
            () => $"{result}"
        );
    }
}
