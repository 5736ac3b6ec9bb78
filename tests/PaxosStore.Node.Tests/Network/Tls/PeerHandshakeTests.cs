using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Microsoft.Extensions.Logging.Testing;

namespace PaxosStore.Node.Tests.Network.Tls;

/// <summary>A member survives a failed handshake with a peer.</summary>
public sealed class PeerHandshakeTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(60);
    private readonly string _directory = Directory.CreateTempSubdirectory("paxosstore-handshakes-").FullName;
    private readonly TestAuthority _authority = new("authority");
    private readonly TestAuthority _other = new("other");

    public void Dispose()
    {
        _authority.Dispose();
        _other.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    /// <summary>
    /// By default, Akka.Remote shuts down after a failed handshake. One member with an expired certificate, or one that
    /// crashes during a handshake, would then stop all the others.
    /// </summary>
    [Theory]
    [Trait("Suite", "Long")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_member_reconnects_after_an_untrusted_certificate_or_an_aborted_handshake(bool sendsCertificate)
    {
        using var timeout = new CancellationTokenSource(Limit);
        using var peer = new TcpListener(IPAddress.Loopback, 0);
        peer.Start();
        await using var member = PaxosMember.Start(Settings(), new FakeLogger());
        await member.Ready.WaitAsync(timeout.Token);
        await member.Admin.AddMemberAsync($"https://{peer.LocalEndpoint}", true, timeout.Token);

        // Repeated connection attempts show that the member is still running.
        for (var call = 0; call < 3; call++)
        {
            await AnswerAsync(peer, sendsCertificate, timeout.Token);
        }

        await member.Store.ExecuteAsync(Commands.Put("key", "1"), timeout.Token);
        Assert.False(member.Failed.IsCompleted);
    }

    [Fact]
    public async Task A_member_reports_an_unexpected_actor_system_shutdown()
    {
        await using var member = PaxosMember.Start(Settings(), new FakeLogger());
        await member.System.Terminate().WaitAsync(Limit);
        Assert.Contains("terminated", await member.Failed.WaitAsync(Limit), StringComparison.Ordinal);
    }

    private async Task AnswerAsync(TcpListener peer, bool sendsCertificate, CancellationToken timeout)
    {
        using var caller = await peer.AcceptTcpClientAsync(timeout);
        if (!sendsCertificate)
        {
            return;
        }

        await using var stream = new SslStream(caller.GetStream());
        using var certificate = _other.Issue("peer").Load();
        var preface = new byte["PaxosPeer/1G".Length];
        var hangUp = await Record.ExceptionAsync(async () =>
        {
            await stream.AuthenticateAsServerAsync(
                new SslServerAuthenticationOptions
                {
                    ServerCertificate = certificate,
                    EnabledSslProtocols = SslProtocols.Tls12,
                },
                timeout
            );
            await stream.ReadExactlyAsync(preface, timeout);
        });

        // Only a greeting, which fencing needs, may go to a peer whose certificate is not trusted.
        Assert.True(hangUp is not null || "PaxosPeer/1G"u8.SequenceEqual(preface));
    }

    private MemberSettings Settings()
    {
        _authority.Issue("self").Write(_directory, "self");
        File.WriteAllText(Path.Combine(_directory, "ca.crt"), _authority.Pem);
        var url = $"https://127.0.0.1:{FreePorts.One()}";
        return TestMember.Settings(
            $"""
            data-dir = "{_directory}/data"
            listen-peer-urls = "{url}"
            initial-advertise-peer-urls = "{url}"
            initial-cluster = "solo={url}"
            peer-cert-file = "{_directory}/self.crt"
            peer-key-file = "{_directory}/self.key"
            peer-trusted-ca-file = "{_directory}/ca.crt"
            """
        );
    }
}
