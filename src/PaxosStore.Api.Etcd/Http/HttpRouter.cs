using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>
/// Runs the operation that a request names, answers a failure with a problem, and records the request.
/// </summary>
internal sealed class HttpRouter(
    Authenticator authenticator,
    StartupGate gate,
    OutageMonitor outages,
    KeyOperations keys,
    Transactions transactions,
    EventStreams streams,
    IMeterFactory meters,
    ILogger<HttpRouter> logger
)
{
    // An application serves its other routes at once, and its callers don't expect to wait for a minute.
    private static readonly TimeSpan MappedStartupHold = TimeSpan.FromSeconds(3);

    private readonly Counter<long> _requests = meters
        .CreateApiMeter()
        .CreateCounter<long>(
            "paxosstore_http_requests_total",
            description: "Completed requests of the HTTP facade, by operation and status."
        );

    internal async Task ServeAsync(HttpContext http)
    {
        var start = Stopwatch.GetTimestamp();
        var call = new HttpCall(http, authenticator);
        using var activity = ApiDiagnostics.StartRequest("http", call.OperationName, http);
        HttpProblem? problem = null;
        try
        {
            call.Validate();
            if (call.Mapped is not null)
            {
                await gate.PassAsync(MappedStartupHold, call.Aborted);
            }

            await outages.AdmitAsync(http, acceptsStale: false);
            call.Account.Clock.Operation = call.OperationName;
            if (call.Operation != HttpOperation.Watch)
            {
                await call.Account.AdmitAsync(call.OperationName, call.Aborted);
            }

            await RunAsync(call);
        }
        catch (HttpProblem e)
        {
            problem = e;
        }
        catch (KvException e)
        {
            problem = Translate(e, call);
        }
        catch (Exception e) when (e is IOException or OperationCanceledException)
        {
            // The client has disconnected, so nobody would read a reply.
            http.Abort();
            if (!http.Response.HasStarted)
            {
                http.Response.StatusCode = StatusCodes.Status499ClientClosedRequest;
            }
        }
        catch (Exception e)
        {
            logger.HttpRequestFailed(e, call.OperationName);
            problem = HttpProblem.Unexpected(call.Account.Outcome.HasWritten);
        }

        var status = problem is null || http.Response.HasStarted ? http.Response.StatusCode : problem.Status;
        if (problem is not null)
        {
            await AnswerAsync(http, problem, isWatch: call.Operation == HttpOperation.Watch);
        }

        _requests.Add(1, new("operation", call.OperationName), new("code", status));
        activity?.SetTag("http.response.status_code", status);
        activity?.SetStatus(status >= 500 ? ActivityStatusCode.Error : ActivityStatusCode.Unset);
        Record(call, problem, Stopwatch.GetElapsedTime(start));
    }

    /// <summary>Sends a problem as the reply, or as the last event of a watch.</summary>
    internal static Task AnswerAsync(HttpContext http, HttpProblem problem, bool isWatch) =>
        http.Response.HasStarted || (isWatch && EventStreams.NeedsEvent(http.Request, problem))
            ? EventStreams.EndAsync(http, problem)
            : problem.WriteAsync(http);

    private Task RunAsync(HttpCall call) =>
        call.Operation switch
        {
            HttpOperation.Get => keys.GetAsync(call),
            HttpOperation.Put => keys.PutAsync(call),
            HttpOperation.Delete => keys.DeleteAsync(call),
            HttpOperation.Renew => KeyOperations.RenewAsync(call),
            HttpOperation.Txn => transactions.RunAsync(call),
            HttpOperation.List => KeyListing.ListAsync(call),
            HttpOperation.Watch => streams.WatchAsync(call),
            _ => throw call.MethodNotAllowed(),
        };

    /// <summary>Converts an error of the store, and writes a refusal of the caller to the audit log.</summary>
    private static HttpProblem Translate(KvException error, HttpCall call)
    {
        var store = call.Store;
        var key = call.Keys.Start.Span;
        if (error.Code == KvErrorCode.PermissionDenied)
        {
            store.Monitor.RecordDenial(store.Client, call.OperationName, key);
            var denial = RequestMonitor.DescribeDenial(store.Client, call.OperationName, key);
            return HttpProblem.Denied(denial, call.Mapped?.Access.DescribeLimits(store.LastCaller?.User));
        }

        if (
            error.Code is KvErrorCode.AuthNotEnabled or KvErrorCode.UserEmpty
            && call.Mapped?.Access.FindObstacle(hasUsers: error.Code == KvErrorCode.UserEmpty) is { } obstacle
        )
        {
            return new HttpProblem(StatusCodes.Status403Forbidden, obstacle) { Code = error.Code };
        }

        var problem = HttpProblem.From(error);
        if (problem.Status == StatusCodes.Status401Unauthorized)
        {
            store.Monitor.RecordMissingCredentials(store.Client, call.OperationName, key);
        }

        return problem;
    }

    private static void Record(HttpCall call, HttpProblem? problem, TimeSpan elapsed)
    {
        // A missing key and a lost compare-and-set are ordinary answers.
        var hasFailed =
            problem is { Status: not (StatusCodes.Status404NotFound or StatusCodes.Status412PreconditionFailed) };

        // A watch has counted itself when it began, and its duration says nothing about the member.
        var counts = call.IsStreaming
            ? new RequestCounts { Errors = hasFailed ? 1 : 0 }
            : RequestCounts.Of(call.TransferredBytes, elapsed, hasFailed);
        call.Record(counts);
    }
}
