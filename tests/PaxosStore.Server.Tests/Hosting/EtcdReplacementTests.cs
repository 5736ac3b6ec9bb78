namespace PaxosStore.Server.Tests;

/// <summary>Tests what programs around etcd expect: its URL forms, its version and helpful refusals.</summary>
public sealed class EtcdReplacementTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("paxosstore-");

    private string Socket => Path.Combine(_directory.FullName, "etcd.sock");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData("http://localhost:0")]
    [InlineData("unix://localhost:2380")]
    public void Only_a_single_member_can_do_without_a_fixed_peer_port(string url)
    {
        string[] flags = ["--name=a", $"--listen-peer-urls={url}", $"--initial-advertise-peer-urls={url}"];

        var member = TestOptions.From([.. flags, $"--initial-cluster=a={url}"]).Member;
        var error = TestOptions.GetError([.. flags, $"--initial-cluster=a={url},b=http://localhost:1"]);

        Assert.True(member.ListenPeerUrl is { Scheme: "http", IsLoopback: true, Port: > 0 });
        Assert.Contains("use a TCP port other than 0", error, StringComparison.Ordinal);
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task A_server_on_a_Unix_socket_restarts_and_explains_its_refusals()
    {
        string[] flags =
        [
            $"--data-dir={_directory.FullName}/data",
            $"--listen-client-urls=unix://{Socket}",
            "--listen-peer-urls=http://localhost:0",
        ];
        await using (var killed = ServerProcess.Start([], flags))
        {
            await killed.ReadyAsync();
            Assert.DoesNotContain("waiting for the other members", killed.Log, StringComparison.Ordinal);
            Assert.Contains("\"3.5.33\"", await CurlAsync("/version"), StringComparison.Ordinal);
            Assert.Contains(
                "rename the section etcd to etcd3",
                await CurlAsync("/v2/machines"),
                StringComparison.Ordinal
            );
            await CurlAsync("/v3/auth/user/add", """-d{"name":"root","password":"x"}""");
            await CurlAsync("/v3/auth/user/grant", """-d{"user":"root","role":"root"}""");
            await CurlAsync("/v3/auth/enable", "-d{}");
        }

        await using var server = ServerProcess.Start([], [.. flags, "--reported-etcd-version=3.6.5"]);
        await server.ReadyAsync();
        Assert.Contains("\"3.6.5\"", await CurlAsync("/version"), StringComparison.Ordinal);
        for (var i = 0; i < 2; i++)
        {
            var refusal = await CurlAsync("/v3/lease/keepalive", """-d{"ID":1}""");
            Assert.Contains("user name is empty", refusal, StringComparison.Ordinal);
            Assert.Contains("X-Accel-Buffering: no", refusal, StringComparison.Ordinal);
        }

        Assert.Equal(0, await server.StopAsync());
        Assert.Single(server.Log.Split('\n'), line => line.Contains("Patroni before", StringComparison.Ordinal));
        Assert.Empty(TestOptions.From(flags[0], "--listen-peer-urls=http://0.0.0.0:2380").Notices);
    }

    private async Task<string> CurlAsync(string path, params string[] arguments) =>
        (
            await Needs.RunAsync(
                "curl",
                ["-si", "--noproxy", "*", "--unix-socket", Socket, .. arguments, $"http://localhost{path}"]
            )
        ).Output;
}
