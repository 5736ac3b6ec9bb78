using System.Security.Cryptography;
using PaxosStore.Kv;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Keeps the session of one connection alive. A client takes every reply as proof that its session, and so its locks,
/// will last for the time-out. So the lease runs for the time-out plus a tick, and the connection renews it before a
/// reply whenever the last renewal is older than a tick. A member that is cut off or was paused can't renew, and so
/// does not answer.
/// </summary>
/// <param name="end">Ends the connection. The lease fires it no later than the session can expire.</param>
internal sealed class SessionLease(
    IKvStore store,
    ZooKeeperOptions options,
    TimeProvider time,
    CancellationTokenSource end
)
{
    private long _renewed;

    public ZnodeSession Session { get; private set; }

    /// <summary>The negotiated time-out.</summary>
    public int TimeoutMs { get; private set; }

    private int LifetimeMs => TimeoutMs + options.TickMs;

    private double AgeMs => time.GetElapsedTime(_renewed).TotalMilliseconds;

    /// <summary>Opens or resumes the session; false when it has ended or the password is wrong.</summary>
    /// <exception cref="KvException">The store could not decide.</exception>
    public async Task<bool> ConnectAsync(ConnectRequest request, ReadOnlyMemory<byte> password)
    {
        TimeoutMs = Math.Clamp(request.TimeoutMs, options.MinTimeoutMs, options.MaxTimeoutMs);
        try
        {
            Session = (
                (ZnodeConnectResult)
                    await ExtendAsync(
                        new ZnodeConnectCommand(request.SessionId, SHA256.HashData(password.Span), LifetimeMs)
                    )
            ).Session;
            return true;
        }
        catch (KvException e) when (e.Code == KvErrorCode.SessionNotFound)
        {
            return false;
        }
    }

    /// <summary>Completes once a reply may leave.</summary>
    /// <exception cref="KvException">The session has ended or moved, or the store could not decide.</exception>
    public async ValueTask SecureAsync()
    {
        // A slow renewal may use up a third of the time-out, because clients give up after two thirds.
        for (var allowedMs = options.TickMs; AgeMs >= allowedMs; allowedMs = options.TickMs + (TimeoutMs / 3))
        {
            await ExtendAsync(new ZnodeRenewCommand(Session, LifetimeMs));
        }
    }

    /// <summary>Ends the session.</summary>
    public ValueTask<KvResult> CloseAsync() => ExecuteAsync(new ZnodeCloseCommand(Session));

    private async Task<KvResult> ExtendAsync(KvCommand command)
    {
        var sent = time.GetTimestamp();
        var result = await ExecuteAsync(command);
        _renewed = sent;
        end.CancelAfter(TimeSpan.FromMilliseconds(Math.Max(0, LifetimeMs - AgeMs)));
        return result;
    }

    /// <summary>A client has its session before it can authenticate, so the node acts for it.</summary>
    private ValueTask<KvResult> ExecuteAsync(KvCommand command) =>
        store.ExecuteAsync(command with { Caller = Caller.Node }, end.Token);
}
