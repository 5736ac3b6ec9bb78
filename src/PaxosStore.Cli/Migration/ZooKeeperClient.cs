using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Cli.Migration;

/// <summary>A request for one znode. <paramref name="Rest"/> writes the fields after the path.</summary>
internal readonly record struct ZnodeRequest(OpCode Type, string Path, Action<JuteWriter>? Rest = null);

/// <summary>The reply to a request. The body is empty after an error.</summary>
internal readonly record struct ZnodeReply(long Zxid, ZnodeError Error, JuteReader Body);

/// <summary>
/// A minimal ZooKeeper client for one server. Methods throw a <see cref="CtlException"/> if the server does not
/// respond.
/// </summary>
internal sealed class ZooKeeperClient(CommandContext context, Uri server) : IDisposable
{
    private const int MaxReplyBytes = 256 << 20;

    private readonly JuteWriter _output = new();
    private Stream _stream = Stream.Null;
    private int _xid;

    /// <summary>Gets the session timeout that the server has granted.</summary>
    internal TimeSpan SessionTimeout { get; private set; }

    /// <summary>Gets whether the server has closed the connection.</summary>
    internal bool WasClosed { get; private set; }

    /// <summary>Gets whether the client shows the certificate of the options to a TLS port.</summary>
    internal bool ShowsCertificate { get; init; } = true;

    /// <param name="digest">The credentials as <c>user:password</c>, or null.</param>
    /// <param name="useSasl">Whether to send the credentials by SASL instead of the digest scheme.</param>
    /// <param name="timeoutMs">The session timeout to ask for.</param>
    internal Task ConnectAsync(string? digest, bool useSasl, int timeoutMs = 40_000) =>
        WithTimeoutAsync(async limit =>
        {
            var socket = await Dialer.ConnectAsync(server.DnsSafeHost, server.Port, limit.Token);
            var network = new NetworkStream(socket, ownsSocket: true);
            _stream = server.Scheme == Uri.UriSchemeHttps ? new SslStream(network) : network;
            if (_stream is SslStream tls)
            {
                var given = context.Cluster.Tls;
                var options = ShowsCertificate
                    ? given
                    : new()
                    {
                        CertificateChainPolicy = given.CertificateChainPolicy,
                        RemoteCertificateValidationCallback = given.RemoteCertificateValidationCallback,
                    };
                options.TargetHost = server.DnsSafeHost;
                await tls.AuthenticateAsClientAsync(options, limit.Token);
            }

            _output.Begin().Int(0).Long(0).Int(timeoutMs).Long(0).Buffer(new byte[16]).End();
            var session = (await ExchangeAsync(limit))[0];
            session.Int();
            SessionTimeout = TimeSpan.FromMilliseconds(session.Int());
            if (useSasl)
            {
                await AuthenticateAsync(digest!.Split(':', 2), limit);
            }
            else if (digest is not null)
            {
                _output.Begin().Int(-4).Int((int)OpCode.Auth).Int(0).Text("digest").Text(digest).End();
            }

            return await ExchangeAsync(limit);
        });

    /// <summary>Pipelines the requests, and returns their replies in the same order.</summary>
    internal Task<ZnodeReply[]> SendAsync(params IEnumerable<ZnodeRequest> requests) =>
        WithTimeoutAsync(async limit =>
        {
            foreach (var (type, path, rest) in requests)
            {
                _output.Begin().Int(++_xid).Int((int)type).Text(path);
                rest?.Invoke(_output);
                _output.End();
            }

            return Array.ConvertAll(await ExchangeAsync(limit), ReadReply);
        });

    public void Dispose() => _stream.Dispose();

    private async Task AuthenticateAsync(string[] credentials, CancellationTokenSource limit)
    {
        var challenge = await ExchangeTokenAsync("");
        var response = DigestMd5.CreateResponse(challenge, credentials[0], credentials[1]);
        if (await ExchangeTokenAsync(response) != DigestMd5.Verify(challenge, response, credentials[1]))
        {
            throw CreateError();
        }

        async Task<string> ExchangeTokenAsync(string token)
        {
            _output.Begin().Int(++_xid).Int((int)OpCode.Sasl).Text(token).End();
            var reply = ReadReply((await ExchangeAsync(limit))[0]);
            return reply.Error == ZnodeError.None ? reply.Body.OptionalText() ?? "" : throw CreateError();
        }

        CtlException CreateError() =>
            new(
                $"SASL authentication at {server.Authority} failed; check --user against that server's JAAS file "
                    + "(in PaxosStore: --zookeeper-jaas-file)"
            );
    }

    private static ZnodeReply ReadReply(JuteReader frame)
    {
        frame.Int();
        return new ZnodeReply(frame.Long(), (ZnodeError)frame.Int(), frame);
    }

    /// <summary>
    /// Sends and receives concurrently, because a server stops reading when its replies are not consumed.
    /// </summary>
    private async Task<JuteReader[]> ExchangeAsync(CancellationTokenSource limit)
    {
        var sending = _stream.WriteAsync(_output.Written, limit.Token).AsTask();
        var frames = new JuteReader[_output.Frames];
        for (var i = 0; i < frames.Length; i++)
        {
            frames[i] = await ReadAsync((await ReadAsync(4, limit.Token)).Int(), limit.Token);
            limit.CancelAfter(context.Cluster.Timeout);
        }

        await sending;
        _output.Clear();
        return frames;
    }

    private async Task<JuteReader> ReadAsync(int length, CancellationToken cancellation)
    {
        var bytes = length is >= 0 and <= MaxReplyBytes
            ? new byte[length]
            : throw new FormatException("the reply is not a ZooKeeper frame");
        await _stream.ReadExactlyAsync(bytes, cancellation);
        return new JuteReader(bytes);
    }

    private async Task<T> WithTimeoutAsync<T>(Func<CancellationTokenSource, Task<T>> step)
    {
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(context.Cancellation);
        limit.CancelAfter(context.Cluster.Timeout);
        try
        {
            return await step(limit);
        }
        catch (Exception e)
            when (!context.Cancellation.IsCancellationRequested
                && e
                    is SocketException
                        or IOException
                        or AuthenticationException
                        or FormatException
                        or OperationCanceledException
            )
        {
            WasClosed = e is EndOfStreamException;
            var reason = e switch
            {
                OperationCanceledException => "timeout",
                EndOfStreamException => "it closed the connection",
                _ => e.Message,
            };
            throw new CtlException(
                $"{server.Authority} is unreachable ({reason}); check that it serves the ZooKeeper protocol "
                    + "on that port and has a quorum"
            );
        }
    }
}
