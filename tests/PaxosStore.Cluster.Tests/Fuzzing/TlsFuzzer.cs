using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Sends truncated, corrupted, repeated and non-TLS handshakes to the client and peer ports.</summary>
internal sealed class TlsFuzzer(FuzzTarget fuzzTarget, byte[] hello) : Fuzzer
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(1);
    private static readonly byte[][] Tokens =
    [
        [0x16, 3, 1],
        [0x15, 3, 3, 0, 2, 2, 40],
        [0x17, 3, 3],
        [0x80, 0x2E, 1, 0, 2],
        [0xFF, 0xFF],
    ];

    public static async Task<TlsFuzzer> CreateAsync(FuzzTarget fuzzTarget) =>
        new(fuzzTarget, await CaptureClientHelloAsync());

    public override async Task<string?> AttackAsync(Random random)
    {
        var port = random.Next(2) == 0 ? fuzzTarget.SecurePort : fuzzTarget.Member.Ports.Peer;
        switch (random.Next(4))
        {
            case 0:
                await RawExchange.RunAsync(
                    port,
                    Mutator.RandomBytes(random, random.Next(1, 4000)),
                    abort: random.Next(4) == 0
                );
                break;
            case 1:
                // A damaged message may claim to be longer. Then either side may wait for the rest.
                await HandshakeAsync(port, random);
                return null;
            default:
                await RawExchange.RunAsync(
                    port,
                    Mutator.Mutate(hello, random, maxMutations: 6, Tokens),
                    abort: random.Next(4) == 0
                );
                break;
        }

        return port == fuzzTarget.SecurePort ? "a ClientHello to the client port" : "a ClientHello to the peer port";
    }

    // Performs a handshake and corrupts one of the client's later messages or the first application data.
    private static async Task HandshakeAsync(int port, Random random)
    {
        using var limit = new CancellationTokenSource(MaxWait);
        using var tcp = new TcpClient();
        await tcp.ConnectAsync(IPAddress.Loopback, port, limit.Token);
        await using var tls = new SslStream(new DamagingStream(tcp.GetStream(), random, message: random.Next(1, 4)));
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = "127.0.0.1",
            RemoteCertificateValidationCallback = (_, certificate, _, _) => certificate is not null,
            EnabledSslProtocols = random.Next(2) == 0 ? SslProtocols.Tls12 : SslProtocols.Tls13,
        };
        try
        {
            await tls.AuthenticateAsClientAsync(options, limit.Token);
            await tls.WriteAsync(Mutator.RandomBytes(random, random.Next(1, 2000)), limit.Token);
            tcp.Client.Shutdown(SocketShutdown.Send);
            var buffer = new byte[4096];
            while (await tls.ReadAsync(buffer, limit.Token) > 0) { }
        }
        catch (Exception e)
            when (e is AuthenticationException or IOException or SocketException
                || (e is OperationCanceledException && limit.IsCancellationRequested)
            )
        {
            tcp.LingerState = new LingerOption(true, 0);
        }
    }

    /// <summary>Captures the ClientHello message of a real TLS client.</summary>
    private static async Task<byte[]> CaptureClientHelloAsync()
    {
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        using var tcp = new TcpClient("127.0.0.1", ((IPEndPoint)listener.LocalEndpoint).Port);
        await using var tls = new SslStream(tcp.GetStream());
        var handshake = tls.AuthenticateAsClientAsync("localhost");
        using var other = await listener.AcceptTcpClientAsync();
        var buffer = new byte[4096];
        var length = await other.GetStream().ReadAsync(buffer);
        other.Close();
        await Assert.ThrowsAnyAsync<Exception>(() => handshake);
        return buffer[..length];
    }

    /// <summary>Forwards all calls to the inner stream and corrupts one write.</summary>
    private sealed class DamagingStream(Stream inner, Random random, int message) : Stream
    {
        private int _written;

        public override bool CanRead => true;

        public override bool CanSeek => false;

        public override bool CanWrite => true;

        public override long Length => throw new NotSupportedException();

        public override long Position
        {
            get => throw new NotSupportedException();
            set => throw new NotSupportedException();
        }

        public override void Flush() => inner.Flush();

        public override Task FlushAsync(CancellationToken cancellationToken) => inner.FlushAsync(cancellationToken);

        public override int Read(byte[] buffer, int offset, int count) => inner.Read(buffer, offset, count);

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            inner.ReadAsync(buffer, cancellationToken);

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        public override void Write(byte[] buffer, int offset, int count) =>
            inner.Write(MaybeCorrupt(buffer.AsMemory(offset, count)).Span);

        public override ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer,
            CancellationToken cancellationToken = default
        ) => inner.WriteAsync(MaybeCorrupt(buffer), cancellationToken);

        private ReadOnlyMemory<byte> MaybeCorrupt(ReadOnlyMemory<byte> bytes) =>
            _written++ == message ? Mutator.Mutate(bytes.ToArray(), random, maxMutations: 4, Tokens) : bytes;
    }
}
