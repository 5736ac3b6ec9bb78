using System.Diagnostics;
using Grpc.Core;

namespace PaxosStore.Client.Transport;

/// <summary>Runs one request. Retries only when there is no risk of applying a write twice.</summary>
internal sealed class RetryingCall<T>(
    Connection connection,
    string name,
    CallKind kind,
    int requestBytes,
    Func<Endpoint, CallOptions, Task<T>> send
) : IDisposable
{
    private const int MaxSignIns = 4;
    private const int BackoffStepMilliseconds = 20;
    private const int MaxBackoffMilliseconds = 300;

    // A large request gets a longer attempt timeout. The members replicate and store each retry in full, so retrying a
    // request that is merely slow would make it slower.
    private const int BytesPerExtraSecond = 2 << 20;

    private TimeSpan _attemptTimeout =
        connection.AttemptTimeout + TimeSpan.FromSeconds(requestBytes / BytesPerExtraSecond);
    private string? _token;
    private int _signInCount;
    private Registration? _registration;
    private long _sequenceNumber;
    private Dictionary<Endpoint, Failure>? _connectionFailures;

    // Whether the current attempt got past signing in and registering.
    private bool _wasSent;

    // The outcome across all attempts. Even if a retry is rejected, an earlier attempt may have been applied.
    private Outcome _outcome = Outcome.DidNotHappen;

    private bool IsSafeToRetry =>
        kind is CallKind.Read or CallKind.Idempotent or CallKind.Grant || _registration is not null;

    public void Dispose() => _registration?.EndRequest(_sequenceNumber);

    internal async Task<T> RunAsync(Activity? activity, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(connection.RequestTimeout);
        Failure? failureToReport = null;
        for (var attempt = 1; ; attempt++)
        {
            connection.ThrowIfDisposed();
            var member = connection.Current;
            activity
                ?.SetTag("server.address", member.Address.Host)
                .SetTag("server.port", member.Address.Port)
                .SetTag("paxosstore.attempts", attempt);
            Failure failure;
            try
            {
                var reply = await AttemptAsync(member, deadline.Token).ConfigureAwait(false);
                connection.OnServed(member);
                return reply;
            }
            catch (RpcException e)
            {
                failure = new Failure(e, member.Address);
            }

            if (failure.Error == StoreError.Unavailable)
            {
                connection.FailOver(member);

                // If the caller canceled the attempt, the member may be healthy, so do not log or count an outage.
                if (!cancellationToken.IsCancellationRequested)
                {
                    connection.OnUnavailable(member, failure);
                }
            }

            // Keep the more useful error. If one member answered "no leader", the caller should see that, and not that
            // the next member was down or that the deadline cut the last attempt short.
            var hidesCause =
                failure.IsConnectionFailure
                && failureToReport is { Error: StoreError.Unavailable, IsConnectionFailure: false };
            if (failureToReport is null || !(deadline.IsCancellationRequested || hidesCause))
            {
                failureToReport = failure;
            }

            RecordOutcome(failure);
            cancellationToken.ThrowIfCancellationRequested();
            ThrowIfAllUnreachable(member, failure);
            var shouldRetry = PrepareRetry(failure);
            if (shouldRetry)
            {
                await Task.Delay(Backoff(attempt), deadline.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (!shouldRetry || deadline.IsCancellationRequested)
            {
                connection.ThrowIfDisposed();
                throw failureToReport.ToException(name, _outcome);
            }
        }
    }

    private static int Backoff(int attempt)
    {
        var max = Math.Min(attempt * BackoffStepMilliseconds, MaxBackoffMilliseconds);
        return Random.Shared.Next(max / 2, max);
    }

    private async Task<T> AttemptAsync(Endpoint member, CancellationToken deadline)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(deadline);
        timeout.CancelAfter(_attemptTimeout);
        _wasSent = false;
        try
        {
            var headers = await CreateHeadersAsync(member, timeout.Token).ConfigureAwait(false);
            _wasSent = true;
            var options = new CallOptions(headers, cancellationToken: IsSafeToRetry ? timeout.Token : deadline);
            return await send(member, options).ConfigureAwait(false);
        }
        catch (OperationCanceledException e)
        {
            throw new RpcException(new Status(StatusCode.Cancelled, e.Message));
        }
        finally
        {
            if (timeout.IsCancellationRequested)
            {
                _attemptTimeout *= 2;
            }
        }
    }

    private async Task<Metadata> CreateHeadersAsync(Endpoint member, CancellationToken cancellationToken)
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

        if (kind == CallKind.NumberedWrite && _registration is null)
        {
            _registration = await connection.Identity.GetRegistrationAsync(member, options).ConfigureAwait(false);
            _sequenceNumber = _registration?.BeginRequest() ?? 0;
        }

        if (_registration is not null)
        {
            headers.Add("paxosstore-request", _registration.FormatHeader(_sequenceNumber));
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

        var isDeduplicated = _registration is not null;
        if (failure.IsAmbiguous(writesKeysOnEtcd: kind == CallKind.NumberedWrite && !isDeduplicated))
        {
            _outcome = Outcome.Unknown;
        }
        else if (isDeduplicated && failure.IsExecutionError)
        {
            _outcome = Outcome.DidNotHappen;
        }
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
            connection.Identity.Invalidate(_registration);
            _registration?.EndRequest(_sequenceNumber);
            _registration = null;
        }

        return failure.Error == StoreError.Unavailable && (IsSafeToRetry || _outcome == Outcome.DidNotHappen);
    }
}
