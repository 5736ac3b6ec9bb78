using System.Security.Cryptography;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Keeps the session of one connection alive. After each reply, a client assumes that its session and locks will last
/// for the session timeout. The lease therefore lasts for the timeout plus one tick, and is renewed before a reply if
/// the last renewal is older than one tick. A member that cannot renew the lease after a partition or a pause does not
/// reply.
/// </summary>
/// <param name="cancellation">Closes the connection. It is cancelled no later than the session can expire.</param>
internal sealed class SessionLease(
    IKvStore store,
    ZooKeeperOptions options,
    TimeProvider time,
    CancellationTokenSource cancellation
)
{
    private long _renewed;

    public ZnodeSession Session { get; private set; }

    /// <summary>Gets the negotiated session timeout.</summary>
    public int TimeoutMs { get; private set; }

    private int LifetimeMs => TimeoutMs + options.TickMs;

    private double AgeMs => time.GetElapsedTime(_renewed).TotalMilliseconds;

    /// <summary>Opens or resumes the session. Returns false if it has expired or the password is wrong.</summary>
    /// <exception cref="KvException">The store is unavailable.</exception>
    public async Task<bool> ConnectAsync(ConnectRequest request, ReadOnlyMemory<byte> password)
    {
        TimeoutMs = Math.Clamp(request.TimeoutMs, options.MinTimeoutMs, options.MaxTimeoutMs);
        try
        {
            var command = new ZnodeConnectCommand(request.SessionId, SHA256.HashData(password.Span), LifetimeMs);
            var result = (ZnodeConnectResult)await ExtendAsync(command);
            Session = result.Session;
            return true;
        }
        catch (KvException e) when (e.Code == KvErrorCode.SessionNotFound)
        {
            return false;
        }
    }

    /// <summary>Renews the lease if necessary, so that it is safe to send a reply.</summary>
    /// <exception cref="KvException">The session has expired or moved, or the store is unavailable.</exception>
    public async ValueTask EnsureRenewedAsync()
    {
        // A slow renewal may take a third of the timeout, because clients disconnect after two thirds.
        for (var allowedMs = options.TickMs; AgeMs >= allowedMs; allowedMs = options.TickMs + (TimeoutMs / 3))
        {
            await ExtendAsync(new ZnodeRenewCommand(Session, LifetimeMs));
        }
    }

    /// <summary>Ends the session.</summary>
    public ValueTask<KvResult> CloseAsync(Author client) =>
        ExecuteAsync(new ZnodeCloseCommand(Session) { Origin = client });

    private async Task<KvResult> ExtendAsync(KvCommand command)
    {
        var sent = time.GetTimestamp();
        var result = await ExecuteAsync(command);
        _renewed = sent;
        cancellation.CancelAfter(TimeSpan.FromMilliseconds(Math.Max(0, LifetimeMs - AgeMs)));
        return result;
    }

    /// <summary>
    /// Executes a command with the node's identity, because a session exists before its client authenticates.
    /// </summary>
    private ValueTask<KvResult> ExecuteAsync(KvCommand command) =>
        store.ExecuteAsync(command with { Caller = Caller.Member }, cancellation.Token);
}
