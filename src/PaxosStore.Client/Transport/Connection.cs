using System.Diagnostics;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace PaxosStore.Client.Transport;

/// <summary>The endpoints of a cluster, and the one that requests currently go to.</summary>
internal sealed class Connection : IDisposable
{
    private static readonly TimeSpan MaxTimeout = TimeSpan.FromDays(1);

    private readonly HttpClient? _http;
    private readonly Endpoint[] _endpoints;
    private Endpoint _current;
    private volatile bool _isDisposed;

    internal Connection(PaxosStoreClientOptions options)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.RequestTimeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.RequestTimeout, MaxTimeout);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(options.AttemptTimeout, TimeSpan.Zero);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.AttemptTimeout, MaxTimeout);
        RequestTimeout = options.RequestTimeout;
        AttemptTimeout = options.AttemptTimeout;
        FailFast = options.FailFast;
        Identity = new Identity(options);
        Logger = options.LoggerFactory?.CreateLogger("PaxosStore.Client") ?? NullLogger.Instance;
        var addresses = HttpSetup.ParseEndpoints(options);
        if (options.LocalMembers is { } local)
        {
            _endpoints = [.. addresses.Zip(local, (address, member) => new Endpoint(address, member))];
        }
        else
        {
            var (handler, isDirect) = HttpSetup.CreateHandler(options);
            _http = new HttpClient(handler) { Timeout = Timeout.InfiniteTimeSpan };
            if (options.IsPaxosctl)
            {
                _http.DefaultRequestHeaders.Add("paxosctl", "true");
            }

            Rescue = isDirect ? new LeaseRescue(this, handler.SslOptions) : null;
            _endpoints = [.. addresses.Select(address => new Endpoint(address, new HttpChannel(address, _http)))];
        }

        _current = _endpoints[0];
    }

    internal TimeSpan RequestTimeout { get; }

    internal TimeSpan AttemptTimeout { get; }

    internal bool FailFast { get; }

    internal int EndpointCount => _endpoints.Length;

    internal Identity Identity { get; }

    internal ILogger Logger { get; }

    /// <summary>Null if the application routes the connections itself, because the rescue would bypass that.</summary>
    internal LeaseRescue? Rescue { get; }

    /// <summary>Whether anybody listens to the spans or the durations of requests.</summary>
    internal static bool IsObserved => Telemetry.Tracing.HasListeners() || Telemetry.RequestDuration.Enabled;

    internal bool IsDisposed => _isDisposed;

    internal Endpoint Current => Volatile.Read(ref _current);

    public void Dispose()
    {
        _isDisposed = true;
        foreach (var endpoint in _endpoints)
        {
            endpoint.Dispose();
        }

        _http?.Dispose();
    }

    internal void ThrowIfDisposed() => ObjectDisposedException.ThrowIf(_isDisposed, typeof(PaxosStoreClient));

    /// <summary>
    /// Switches to the next endpoint, unless another request has already switched away from the failed one.
    /// </summary>
    internal void FailOver(Endpoint failed) => Interlocked.CompareExchange(ref _current, After(failed), failed);

    internal Endpoint After(Endpoint member) => _endpoints[(Array.IndexOf(_endpoints, member) + 1) % _endpoints.Length];

    /// <summary>Counts a failed attempt. An outage is logged once for each member, not for each request.</summary>
    internal void OnUnavailable(Endpoint member, Failure failure)
    {
        if (_isDisposed)
        {
            return;
        }

        Telemetry.FailedAttempts.Add(
            1,
            new("server.address", member.Address.Host),
            new("server.port", member.Address.Port)
        );
        if (member.SetFailing(true))
        {
            Logger.MemberUnavailable(member.Address.Authority, failure.Reason);
        }
    }

    internal void OnServed(Endpoint member)
    {
        if (member.SetFailing(false))
        {
            Logger.MemberAvailable(member.Address.Authority);
        }
    }

    /// <summary>Gets the metrics of the current endpoint, without credentials or retries.</summary>
    internal async Task<string> GetMetricsAsync(CancellationToken cancellationToken)
    {
        var member = Current;
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        deadline.CancelAfter(RequestTimeout);
        try
        {
            return await member.Channel.GetMetricsAsync(deadline.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is HttpRequestException or IOException or OperationCanceledException)
        {
            cancellationToken.ThrowIfCancellationRequested();
            var code = e is OperationCanceledException ? StatusCode.DeadlineExceeded : StatusCode.Unavailable;
            var failure = new Failure(new RpcException(new Status(code, e.Message, e)), member.Address);
            throw failure.ToException("GET /metrics", Outcome.DidNotHappen);
        }
    }

    /// <summary>Runs a unary call with retries.</summary>
    internal Task<TReply> CallAsync<TRequest, TReply>(
        CallKind kind,
        TRequest request,
        Func<Endpoint, TRequest, CallOptions, AsyncUnaryCall<TReply>> send,
        CancellationToken cancellationToken,
        bool isObserved = true
    )
        where TRequest : IMessage =>
        RunAsync(
            OperationName<TRequest>.Of(request),
            kind,
            (member, options) => send(member, request, options).ResponseAsync,
            cancellationToken,
            request.CalculateSize(),
            isObserved: isObserved
        );

    /// <summary>Runs a call with retries. One tracing span covers all attempts.</summary>
    internal Task<T> RunAsync<T>(
        string name,
        CallKind kind,
        Func<Endpoint, CallOptions, Task<T>> send,
        CancellationToken cancellationToken,
        int requestBytes = 0,
        WriteNumbers? numbers = null,
        bool isObserved = true
    )
    {
        var call = new RetryingCall<T>(this, name, kind, requestBytes, numbers, send);
        return isObserved && IsObserved
            ? ObserveAsync(call, name, cancellationToken)
            : call.RunAsync(activity: null, cancellationToken);
    }

    // A method of its own, so that an unobserved call allocates no closure.
    private static Task<T> ObserveAsync<T>(RetryingCall<T> call, string name, CancellationToken cancellationToken) =>
        ObserveAsync(name, activity => call.RunAsync(activity, cancellationToken));

    /// <summary>Gives a request its span, and records its duration.</summary>
    internal static async Task<T> ObserveAsync<T>(string name, Func<Activity?, Task<T>> run)
    {
        var startedAt = Stopwatch.GetTimestamp();
        using var activity = Telemetry.Tracing.StartActivity(name, ActivityKind.Client);
        activity?.SetTag("db.system.name", "paxosstore").SetTag("db.operation.name", name);
        string? error = null;
        try
        {
            return await run(activity).ConfigureAwait(false);
        }
        catch (PaxosStoreException e)
        {
            error = e.Error.ToString();
            activity?.SetStatus(ActivityStatusCode.Error, e.Message).SetTag("error.type", error);
            throw;
        }
        catch (OperationCanceledException)
        {
            error = "Canceled";
            throw;
        }
        finally
        {
            if (Telemetry.RequestDuration.Enabled)
            {
                RecordDuration(name, Stopwatch.GetElapsedTime(startedAt), error);
            }
        }
    }

    private static void RecordDuration(string name, TimeSpan duration, string? error)
    {
        var tags = new TagList { { "db.system.name", "paxosstore" }, { "db.operation.name", name } };
        if (error is not null)
        {
            tags.Add("error.type", error);
        }

        Telemetry.RequestDuration.Record(duration.TotalSeconds, tags);
    }

    private static class OperationName<TRequest>
        where TRequest : IMessage
    {
        private static string? _name;

        internal static string Of(TRequest request) => _name ??= request.Descriptor.Name[..^"Request".Length];
    }
}
