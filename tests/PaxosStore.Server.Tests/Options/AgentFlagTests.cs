using System.Net;
using System.Net.Sockets;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Server.Agent;

namespace PaxosStore.Server.Tests;

/// <summary>The agent listens where its flags say, or else its files, and checks both without a start.</summary>
public sealed class AgentFlagTests : IDisposable
{
    private const string Open = """client_addr = "10.0.0.4" """;

    private readonly string _folder = Directory.CreateTempSubdirectory("consul.d-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Theory]
    [InlineData("", "", "127.0.0.1:8500; 127.0.0.1:8600")]
    [InlineData(
        """client_addr = "127.0.0.1 10.0.0.4" ports { http = 80, dns = -1 }""",
        "",
        "127.0.0.1:80 10.0.0.4:80; "
    )]
    [InlineData(Open + """addresses { http = "127.0.0.2" } ports { dns = 53 }""", "", "127.0.0.2:8500; 10.0.0.4:53")]
    [InlineData("""client_addr = "127.0.0.1 [::]" """, "", "[::]:8500; [::]:8600")]
    [InlineData("ports { http = 80, dns = 53 }", "--http-port=81 --dns-port=0", "127.0.0.1:81; ")]
    [InlineData(
        """client_addr = "{{ GetPrivateIP }}" """,
        "--client=::1,10.0.0.5",
        "[::1]:8500 10.0.0.5:8500; [::1]:8600 10.0.0.5:8600"
    )]
    [InlineData(Open, "--ignore-settings=Client_Addr", "127.0.0.1:8500; 127.0.0.1:8600")]
    public void The_addresses_come_from_the_flags_or_else_the_files(string text, string flags, string addresses)
    {
        var options = Read(text, flags.Split(' ', StringSplitOptions.RemoveEmptyEntries));

        Assert.Equal(addresses, $"{string.Join(' ', options.HttpEndPoints)}; {string.Join(' ', options.DnsEndPoints)}");
    }

    [Fact]
    public void The_files_alone_open_no_port_on_which_a_caller_gets_more_than_in_Consul()
    {
        using var token = new TemporaryFile(Guid.NewGuid().ToString());
        (string Text, string Flag)[] cases =
        [
            (Open, $"--default-token-file={token.Path}"),
            (Open + "ports { http = -1 }", "--ignore-settings=ports.http"),
            (Open + """acl { enabled = true, default_policy = "deny" }""", "--ignore-settings=acl.default_policy"),
        ];

        foreach (var (text, flag) in cases)
        {
            var error = Assert.Throws<IOException>(() => Read(text, flag));

            Assert.Contains("give it --client 10.0.0.4;", error.Message, StringComparison.Ordinal);
            Assert.Equal("10.0.0.4:8500", $"{Read(text, flag, "--client=10.0.0.4").HttpEndPoints[0]}");
        }
    }

    [Theory]
    [InlineData("""verify_incoming = true service { name = "web" }""", "", 0, "the configuration is valid")]
    [InlineData("""datacenter = "eu1" """, "", 0, "the datacenter and the ACLs are unchecked")]
    [InlineData("service { port = 80 }", "", 2, "consul.hcl")]
    [InlineData("""recursors = ["dns.test"]""", "", 2, "recursors in ")]
    [InlineData("ports { https = 8501 }", "", 2, "--ignore-settings ports.https")]
    [InlineData("ports { https = 8501 }", "--ignore-settings=ports.https", 0, "the configuration is valid")]
    [InlineData("""client_addr = "0.0.0.0" """, "--http-port=1", 2, "a member has that port on this host")]
    public async Task A_validation_needs_neither_the_port_nor_the_data_directory(
        string text,
        string flag,
        int code,
        string message
    )
    {
        using var running = new TcpListener(IPAddress.Loopback, 0);
        running.Start();
        var data = Path.Combine(_folder, "data");
        string[] flags =
        [
            "--validate",
            $"--data-dir={data}",
            $"--http-port={((IPEndPoint)running.LocalEndpoint).Port}",
            flag,
        ];
        using var output = new StringWriter();

        Assert.Equal(
            code,
            await AgentProgram.MainAsync(Write(text, [.. flags.Where(given => given.Length > 0)]), output, output)
        );

        Assert.Contains(message, output.ToString(), StringComparison.Ordinal);
        Assert.False(Directory.Exists(data));
    }

    private AgentOptions Read(string text, params string[] flags) =>
        AgentFlags.ToOptions(AgentFlags.Parse(Write(text, flags)).Values);

    private string[] Write(string text, string[] flags)
    {
        File.WriteAllText(Path.Combine(_folder, "consul.hcl"), text);
        return
        [
            "--servers=http://127.0.0.1:1",
            "--node=a",
            "--advertise=127.0.0.1",
            $"--config-dir={_folder}",
            .. flags,
        ];
    }
}
