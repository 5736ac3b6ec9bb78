using System.Diagnostics;
using Grpc.Core;

namespace PaxosStore.Client.Transport;

/// <summary>Runs one request. Retries only when there is no risk of applying a write twice.</summary>
internal sealed class RetryingCall<T>(
    Connection connection,
    string name,
    CallKind kind,
    int requestBytes,
    WriteNumbers? numbers,
    Func<Endpoint, CallOptions, Task<T>> send
)
{
    private const int MaxSignIns = 4;
    private const int BackoffStepMilliseconds = 20;
    private const int MaxBackoffMilliseconds = 300;

    // A large request gets a longer attempt timeout. The members replicate and store each retry in full, so retrying a
    // request that is merely slow would make it slower.
    private const int BytesPerExtraSecond = 2 << 20;

    private readonly long _startedAt = Stopwatch.GetTimestamp();
    private TimeSpan _attemptTimeout =
        connection.AttemptTimeout + TimeSpan.FromSeconds(requestBytes / BytesPerExtraSecond);
    private TimeSpan _attemptEnd;
    private string? _token;
    private int _signInCount;
    private Dictionary<Endpoint, Failure>? _connectionFailures;
    private Failure? _failureToReport;

    // Whether the current attempt got past signing in and registering.
    private bool _wasSent;

    // Whether a timer has reached the request's deadline. It may do so a moment before the stopwatch.
    private bool _hasTimedOut;

    // The outcome across all attempts. Even if a retry is rejected, an earlier attempt may have been applied.
    private Outcome _outcome = numbers?.Outcome ?? Outcome.DidNotHappen;

    private TimeSpan Elapsed => Stopwatch.GetElapsedTime(_startedAt);

    private bool IsDeduplicated => numbers?.Registration is not null;

    private bool IsSafeToRetry => kind is CallKind.Read or CallKind.Idempotent or CallKind.Grant || IsDeduplicated;

    private bool IsPastDeadline => _hasTimedOut || Elapsed >= connection.RequestTimeout;

    /// <summary>Awaits each reply itself, because every further async method would slow down an embedded read.</summary>
    internal async Task<T> RunAsync(Activity? activity, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var own = kind == CallKind.NumberedWrite && numbers is null ? numbers = new WriteNumbers(count: 1) : null;
        for (var attempt = 1; ; attempt++)
        {
            connection.ThrowIfDisposed();
            var member = connection.Current;
            activity
                ?.SetTag("server.address", member.Address.Host)
                .SetTag("server.port", member.Address.Port)
                .SetTag("paxosstore.attempts", attempt);
            RpcException error;
            using (var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken))
            {
                try
                {
                    var start = attempt == 1 ? TimeSpan.Zero : Elapsed;
                    var headers = await BeginAttempt(member, start, timeout).ConfigureAwait(false);
                    var reply = await Send(member, headers, timeout).ConfigureAwait(false);
                    connection.OnServed(member);
                    return reply;
                }
                catch (Exception e) when (e is RpcException or OperationCanceledException)
                {
                    error = e as RpcException ?? new RpcException(new Status(StatusCode.Cancelled, e.Message));
                    if (timeout.IsCancellationRequested)
                    {
                        _attemptTimeout *= 2;
                        _hasTimedOut = _attemptEnd == connection.RequestTimeout;
                    }
                }
            }

            var failure = new Failure(error, member.Address);
            await WaitToRetryAsync(member, failure, attempt, cancellationToken).ConfigureAwait(false);
        }
    }

    private static TimeSpan Backoff(int attempt)
    {
        var max = Math.Min(attempt * BackoffStepMilliseconds, MaxBackoffMilliseconds);
        return TimeSpan.FromMilliseconds(Random.Shared.Next(max / 2, max));
    }

    private TimeSpan Until(TimeSpan end) => TimeSpan.FromTicks(Math.Max(0, (end - Elapsed).Ticks));

    /// <summary>
    /// Returns the headers of an attempt. Like <see cref="Send"/>, it starts the timer only if it has to wait, because
    /// an embedded member answers many reads at once.
    /// </summary>
    private ValueTask<Metadata> BeginAttempt(Endpoint member, TimeSpan start, CancellationTokenSource timeout)
    {
        _wasSent = false;
        _attemptEnd =
            start + _attemptTimeout < connection.RequestTimeout ? start + _attemptTimeout : connection.RequestTimeout;
        var headers = CreateHeadersAsync(member, timeout.Token);
        if (!headers.IsCompleted)
        {
            timeout.CancelAfter(Until(_attemptEnd));
        }

        return headers;
    }

    private Task<T> Send(Endpoint member, Metadata headers, CancellationTokenSource timeout)
    {
        timeout.Token.ThrowIfCancellationRequested();
        if (!IsSafeToRetry)
        {
            _attemptEnd = connection.RequestTimeout;
            timeout.CancelAfter(Until(_attemptEnd));
        }

        _wasSent = true;
        var reply = send(member, new CallOptions(headers, cancellationToken: timeout.Token));
        if (!reply.IsCompleted)
        {
            timeout.CancelAfter(Until(_attemptEnd));
        }

        return reply;
    }

    /// <summary>Completes when the next attempt may begin, or throws the error of the request.</summary>
    private async Task WaitToRetryAsync(
        Endpoint member,
        Failure failure,
        int attempt,
        CancellationToken cancellationToken
    )
    {
        if (failure.Error == StoreError.Unavailable)
        {
            connection.FailOver(member);

            // If the caller canceled the attempt, the member may be healthy, so do not log or count an outage.
            if (!cancellationToken.IsCancellationRequested)
            {
                connection.OnUnavailable(member, failure);
            }
        }

        // Keep the more useful error. If one member answered "no leader", the caller should see that, and not that the
        // next member was down or that the deadline cut the last attempt short.
        var hidesCause =
            failure.IsConnectionFailure
            && _failureToReport is { Error: StoreError.Unavailable, IsConnectionFailure: false };
        if (_failureToReport is null || !(IsPastDeadline || hidesCause))
        {
            _failureToReport = failure;
        }

        RecordOutcome(failure);
        cancellationToken.ThrowIfCancellationRequested();
        ThrowIfAllUnreachable(member, failure);
        var shouldRetry = PrepareRetry(failure);
        if (shouldRetry)
        {
            var (pause, left) = (Backoff(attempt), Until(connection.RequestTimeout));
            _hasTimedOut |= pause >= left;
            await Task.Delay(pause < left ? pause : left, cancellationToken)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        cancellationToken.ThrowIfCancellationRequested();
        if (!shouldRetry || IsPastDeadline)
        {
            connection.ThrowIfDisposed();
            throw _failureToReport.ToException(name, _outcome);
        }
    }

    private async ValueTask<Metadata> CreateHeadersAsync(Endpoint member, CancellationToken cancellationToken)
    {
        var headers = new Metadata();
        if (kind != CallKind.Read)
        {
            headers.RequireLeader();
        }

        var options = new CallOptions(headers, cancellationToken: cancellationToken);
        _token = await connection.Identity.GetTokenAsync(member, options).ConfigureAwait(false);
        if (!string.IsNullOrEmpty(_token))
        {
            headers.Add("token", _token);
        }

        if (numbers is { Registration: null })
        {
            numbers.Assign(await connection.Identity.GetRegistrationAsync(member, options).ConfigureAwait(false));
        }

        if (numbers?.FormatHeader() is { } number)
        {
            headers.Add("paxosstore-request", number);
        }

        return headers;
    }

    private void ThrowIfAllUnreachable(Endpoint member, Failure failure)
    {
        if (!connection.FailFast || !failure.IsConnectionFailure)
        {
            return;
        }

        _connectionFailures ??= [];
        _connectionFailures[member] = failure;
        if (_connectionFailures.Count == connection.EndpointCount)
        {
            throw failure.ToException(name, _outcome, _connectionFailures.Values);
        }
    }

    private void RecordOutcome(Failure failure)
    {
        if (kind is CallKind.Read or CallKind.Grant || !_wasSent)
        {
            return;
        }

        if (failure.IsAmbiguous(writesKeysOnEtcd: kind == CallKind.NumberedWrite && !IsDeduplicated))
        {
            _outcome = Outcome.Unknown;
        }
        else if (IsDeduplicated && failure.IsExecutionError)
        {
            _outcome = Outcome.DidNotHappen;
        }

        numbers?.Outcome = _outcome;
    }

    private bool PrepareRetry(Failure failure)
    {
        if (failure.NeedsNewToken)
        {
            connection.Identity.Invalidate(_token);
            return connection.Identity.HasPassword && ++_signInCount <= MaxSignIns;
        }

        if (failure.IsDeduplicationStateLost)
        {
            // The server can no longer deduplicate this write, so retry only if it was definitely not applied.
            connection.Identity.Invalidate(numbers?.Registration);
            numbers?.Assign(registration: null);
        }

        return failure.Error == StoreError.Unavailable && (IsSafeToRetry || _outcome == Outcome.DidNotHappen);
    }
}
