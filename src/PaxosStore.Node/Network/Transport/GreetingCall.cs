using System.Net.Sockets;
using PaxosStore.Node.Network.Tls;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Network.Transport;

/// <summary>
/// One exchange of greetings, on a connection of its own. It does not use Akka.Remote, which would need a connection in
/// each direction, and valid certificates on both sides.
/// </summary>
/// <param name="PeerUrl">The called address.</param>
internal sealed record GreetingCall(string PeerUrl)
{
    // TCP retries a connection attempt with exponential backoff. Giving up early and calling again notices a repaired
    // link sooner.
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AnswerTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The answer; null if there was none, or if the process there has no cluster.</summary>
    public Greeting? Answer { get; init; }

    /// <summary>Whether the callee has proved as much as this side demands of a peer.</summary>
    public bool IsTrusted { get; init; }

    /// <summary>Why the call has failed, or null.</summary>
    public string? Error { get; init; }

    /// <summary>Whether a process has shown its certificate, and has then refused the call.</summary>
    public bool IsRejected { get; init; }

    /// <summary>Whether the answer has failed its checksum.</summary>
    public bool IsDamaged { get; init; }

    /// <summary>The answer, if it can be believed.</summary>
    public Greeting? TrustedAnswer => IsTrusted ? Answer : null;

    /// <summary>
    /// Calls an address. It also greets a callee whose certificate is revoked or has expired, because the host of a
    /// former member often has such a certificate. That callee does not learn the cluster's token.
    /// </summary>
    /// <param name="peerUrl">The address.</param>
    /// <param name="greeting">The caller's greeting; null if it has no cluster.</param>
    /// <param name="tls">The caller's certificates; null if it has none.</param>
    /// <param name="cancellation">Ends the call with an exception.</param>
    /// <param name="dial">Opens the connection; null for the operating system's network.</param>
    public static async Task<GreetingCall> MakeAsync(
        string peerUrl,
        Greeting? greeting,
        PeerTls? tls,
        CancellationToken cancellation,
        PeerDialer? dial = null
    )
    {
        var call = new GreetingCall(peerUrl);
        if (OptionValue.ParseUrl(peerUrl) is not { } url)
        {
            return call with { Error = "it is no valid URL" };
        }

        // Whether the callee's certificate is valid. Null without TLS, or if the call fails before a certificate
        // arrives.
        bool? isTrusted = null;
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        try
        {
            limit.CancelAfter(ConnectTimeout);
            dial ??= Dialer.ConnectAsync;
            using var socket = await dial(url.DnsSafeHost, url.Port, limit.Token).ConfigureAwait(false);
            limit.CancelAfter(AnswerTimeout);
            await using var connection = new NetworkStream(socket);
            var stream = MemberSettings.IsTls(url)
                ? await PeerTls
                    .SecureGreetingAsync(tls, connection, url.DnsSafeHost, valid => isTrusted = valid, limit.Token)
                    .ConfigureAwait(false)
                : connection;
            await using (stream.ConfigureAwait(false))
            {
                call = call with { IsTrusted = isTrusted ?? tls is null };
                var sent = call.IsTrusted || greeting is null ? greeting : greeting with { Callee = null };
                var answer = await PeerPreface.GreetAsync(stream, sent, limit.Token).ConfigureAwait(false);
                return call with { Answer = answer };
            }
        }
        catch (Exception e)
        {
            // Catch every type, because any program may listen at the address. A malformed certificate, for example,
            // throws no I/O exception, and would otherwise stop every member that calls there.
            cancellation.ThrowIfCancellationRequested();
            return call with
            {
                Error = PeerTransport.Describe(e),
                IsDamaged = e is DamagedFrameException,
                IsRejected = isTrusted is not null && e is not OperationCanceledException,
            };
        }
    }
}
