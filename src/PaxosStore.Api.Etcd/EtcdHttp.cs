using Microsoft.AspNetCore.Http;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd;

/// <summary>Serves etcd's version and health endpoints.</summary>
internal static class EtcdHttp
{
    /// <summary>Handles <c>GET /version</c>.</summary>
    internal static async Task HandleVersionAsync(HttpContext http, EtcdApiOptions options)
    {
        if (await RejectIfNotGetAsync(http))
        {
            return;
        }

        var version = options.ReportedVersion;
        var cluster = options.ClusterVersion;
        await WriteJsonAsync(
            http,
            StatusCodes.Status200OK,
            $$"""{"etcdserver":"{{version}}","etcdcluster":"{{cluster}}"}"""
        );
    }

    /// <summary>
    /// Handles <c>GET /health</c>. The member is healthy if no alarm is raised (except those in <c>?exclude=</c>), it
    /// has a leader, and a linearizable read succeeds. With <c>?serializable=true</c>, a serializable read is enough.
    /// </summary>
    internal static async Task HandleHealthAsync(HttpContext http, IKvStore store, EtcdApiOptions options)
    {
        if (await RejectIfNotGetAsync(http))
        {
            return;
        }

        var failure = await FindProblemAsync(http, store, options);
        await (
            failure is null
                ? WriteJsonAsync(http, StatusCodes.Status200OK, """{"health":"true","reason":""}""")
                : WriteJsonAsync(
                    http,
                    StatusCodes.Status503ServiceUnavailable,
                    $$"""{"health":"false","reason":"{{failure}}"}"""
                )
        );
    }

    /// <summary>Responds with 405 and returns true if the request method is not GET.</summary>
    internal static async Task<bool> RejectIfNotGetAsync(HttpContext http)
    {
        if (HttpMethods.IsGet(http.Request.Method))
        {
            return false;
        }

        http.Response.Headers.Allow = HttpMethods.Get;
        await PlainText.WriteAsync(http, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed");
        return true;
    }

    private static async Task<string?> FindProblemAsync(HttpContext http, IKvStore store, EtcdApiOptions options)
    {
        if (!store.HasState)
        {
            return Probes.NoState;
        }

        foreach (var alarm in store.View.RaisedAlarms)
        {
            var name = alarm.Kind == AlarmKind.NoSpace ? "NOSPACE" : "CORRUPT";
            if (!http.Request.Query["exclude"].Contains(name))
            {
                return "ALARM " + name;
            }
        }

        var serializable = http.Request.Query["serializable"] == "true";
        if (!serializable && store.View.Cluster.IsSuspended)
        {
            return "SUSPENDED";
        }

        if (!serializable && store.Status.DiskProblem is { } problem)
        {
            return problem;
        }

        if (!serializable && store.Status.LeaderId == 0 && store.Outage is Outage.None or Outage.Partitioned)
        {
            return "RAFT NO LEADER";
        }

        var consistency = serializable ? ReadConsistency.Serializable : ReadConsistency.Linearizable;
        return await Probes.ReadAsync(store, consistency, options.HealthTimeout, http.RequestAborted) is { } reason
            ? "RANGE ERROR:" + reason
            : null;
    }

    private static Task WriteJsonAsync(HttpContext http, int status, string body)
    {
        http.Response.StatusCode = status;
        http.Response.ContentType = "application/json";
        return http.Response.WriteAsync(body);
    }
}
