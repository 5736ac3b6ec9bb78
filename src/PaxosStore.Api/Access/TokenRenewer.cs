using Microsoft.Extensions.Logging;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;

namespace PaxosStore.Api;

/// <summary>
/// Renews tokens that are in use. A token is renewed only after a third of its TTL has elapsed. Renewals are batched
/// into one command.
/// </summary>
internal sealed class TokenRenewer : IDisposable
{
    private const int MaxBatchSize = 1024;
    private static readonly TimeSpan BatchDelay = TimeSpan.FromMilliseconds(500);

    private readonly IKvStore _store;
    private readonly ILogger<TokenRenewer> _logger;
    private readonly ITimer _timer;
    private readonly Lock _gate = new();
    private readonly HashSet<string> _pendingTokens = new(StringComparer.Ordinal);
    private bool _isSending;

    public TokenRenewer(IKvStore store, ILogger<TokenRenewer> logger, TimeProvider time)
    {
        _store = store;
        _logger = logger;
        _timer = time.CreateTimer(_ => _ = SendAsync(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Reports that a token was used at <paramref name="logTime"/>.</summary>
    internal void RecordUse(string id, AuthToken token, TimeSpan logTime)
    {
        if ((token.Deadline - logTime).TotalSeconds > token.TtlSeconds * 2.0 / 3)
        {
            return;
        }

        lock (_gate)
        {
            // If the batch is full, the token is renewed on its next use. Up to two thirds of its TTL remain.
            if (
                _pendingTokens.Count >= MaxBatchSize
                || !_pendingTokens.Add(id)
                || _pendingTokens.Count > 1
                || _isSending
            )
            {
                return;
            }
        }

        _timer.Change(BatchDelay, Timeout.InfiniteTimeSpan);
    }

    private async Task SendAsync()
    {
        string[] ids;
        lock (_gate)
        {
            if (_isSending || _pendingTokens.Count == 0)
            {
                return;
            }

            _isSending = true;
            ids = [.. _pendingTokens];
        }

        try
        {
            await _store.ExecuteAsync(
                new TouchTokensCommand([.. ids]) { Caller = Caller.Member },
                CancellationToken.None
            );
        }
        catch (KvException e)
        {
            _logger.TokensNotRenewed(ids.Length, e.Code);
        }
        finally
        {
            bool more;
            lock (_gate)
            {
                _isSending = false;
                _pendingTokens.ExceptWith(ids);
                more = _pendingTokens.Count > 0;
            }

            if (more)
            {
                _timer.Change(BatchDelay, Timeout.InfiniteTimeSpan);
            }
        }
    }

    public void Dispose() => _timer.Dispose();
}
