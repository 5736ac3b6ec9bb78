using System.Diagnostics;
using Grpc.Core;

namespace PaxosStore.Client.Transport;

/// <summary>One request with all its attempts. It repeats an attempt only if that can't apply a write twice.</summary>
internal sealed class RetryingCall<T>(
    Connection connection,
    string name,
    CallKind kind,
    Func<Endpoint, CallOptions, Task<T>> send
) : IDisposable
{
    private const int MaxSignIns = 4;
    private const int BackoffStepMilliseconds = 20;
    private const int MaxBackoffMilliseconds = 300;

    private TimeSpan _attemptTimeout = connection.AttemptTimeout;
    private string? _token;
    private int _signIns;
    private Registration? _registration;
    private long _number;

    // Whether the current attempt got past signing in and registering.
    private bool _wasSent;

    // Covers all attempts: a later refusal says nothing about an earlier attempt.
    private Outcome _outcome = Outcome.DidNotHappen;

    private bool IsRepeatable => kind is CallKind.Read or CallKind.Idempotent || _registration is not null;

    public void Dispose() => _registration?.End(_number);

    internal async Task<T> RunAsync(Activity? activity, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(connection.RequestTimeout);
        Failure? reported = null;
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
                return await AttemptAsync(member, deadline.Token).ConfigureAwait(false);
            }
            catch (RpcException e)
            {
                failure = new Failure(e, member.Address);
            }

            if (failure.Error == StoreError.Unavailable)
            {
                connection.FailOver(member);
            }

            // An attempt that the deadline cut short explains less than the one before it.
            if (reported is null || !deadline.IsCancellationRequested)
            {
                reported = failure;
            }

            RecordOutcome(failure);
            var retries = PrepareRetry(failure);
            if (retries)
            {
                await Task.Delay(Backoff(attempt), deadline.Token)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            cancellationToken.ThrowIfCancellationRequested();
            if (!retries || deadline.IsCancellationRequested)
            {
                connection.ThrowIfDisposed();
                throw reported.ToException(name, _outcome);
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
            var options = new CallOptions(headers, cancellationToken: IsRepeatable ? timeout.Token : deadline);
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
            _number = _registration?.Begin() ?? 0;
        }

        if (_registration is not null)
        {
            headers.Add("paxosstore-request", _registration.Header(_number));
        }

        return headers;
    }

    private void RecordOutcome(Failure failure)
    {
        if (kind == CallKind.Read || !_wasSent)
        {
            return;
        }

        var isNumbered = _registration is not null;
        if (failure.IsAmbiguous(isPaxosStore: isNumbered))
        {
            _outcome = Outcome.Unknown;
        }
        else if (isNumbered && failure.IsResult)
        {
            _outcome = Outcome.DidNotHappen;
        }
    }

    private bool PrepareRetry(Failure failure)
    {
        if (failure.NeedsNewToken)
        {
            connection.Identity.Invalidate(_token);
            return connection.Identity.HasPassword && ++_signIns <= MaxSignIns;
        }

        if (failure.IsForgotten)
        {
            // Without its number, the write continues only if no attempt can have been applied.
            connection.Identity.Invalidate(_registration);
            _registration?.End(_number);
            _registration = null;
        }

        return failure.Error == StoreError.Unavailable && (IsRepeatable || _outcome == Outcome.DidNotHappen);
    }
}
