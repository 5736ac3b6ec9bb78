using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Etcd.Json;
using PaxosStore.Kv;

namespace PaxosStore.Api.Etcd;

/// <summary>etcd's plain HTTP pages for clients and probes.</summary>
internal static class EtcdHttp
{
    /// <summary><c>GET /version</c>.</summary>
    internal static async Task VersionAsync(HttpContext http, EtcdApiOptions options)
    {
        if (await RefusedAsync(http))
        {
            return;
        }

        var version = options.ReportedVersion;
        var cluster = options.ClusterVersion;
        await JsonAsync(
            http,
            StatusCodes.Status200OK,
            $$"""{"etcdserver":"{{version}}","etcdcluster":"{{cluster}}"}"""
        );
    }

    /// <summary>
    /// <c>GET /health</c>: healthy when no alarm is up (except those in <c>?exclude=</c>), a leader is known and a
    /// linearizable read works. With <c>?serializable=true</c> a serializable read is enough.
    /// </summary>
    internal static async Task HealthAsync(HttpContext http, IKvStore store, EtcdApiOptions options)
    {
        if (await RefusedAsync(http))
        {
            return;
        }

        var sick = await IllnessAsync(http, store, options);
        await (
            sick is null
                ? JsonAsync(http, StatusCodes.Status200OK, """{"health":"true","reason":""}""")
                : JsonAsync(
                    http,
                    StatusCodes.Status503ServiceUnavailable,
                    $$"""{"health":"false","reason":"{{sick}}"}"""
                )
        );
    }

    /// <summary>Answers a request with another method than GET, and returns true if it did.</summary>
    internal static async Task<bool> RefusedAsync(HttpContext http)
    {
        if (HttpMethods.IsGet(http.Request.Method))
        {
            return false;
        }

        http.Response.Headers.Allow = HttpMethods.Get;
        await PlainText.WriteAsync(http, StatusCodes.Status405MethodNotAllowed, "Method Not Allowed");
        return true;
    }

    private static async Task<string?> IllnessAsync(HttpContext http, IKvStore store, EtcdApiOptions options)
    {
        if (!store.HasState)
        {
            return Probes.NoState;
        }

        foreach (var alarm in store.View.Alarms)
        {
            var name = alarm.Kind == AlarmKind.NoSpace ? "NOSPACE" : "CORRUPT";
            if (!http.Request.Query["exclude"].Contains(name))
            {
                return "ALARM " + name;
            }
        }

        var serializable = http.Request.Query["serializable"] == "true";
        if (!serializable && store.Status.DiskProblem is { } problem)
        {
            return problem;
        }

        if (!serializable && store.Status.LeaderId == 0)
        {
            return "RAFT NO LEADER";
        }

        var consistency = serializable ? ReadConsistency.Serializable : ReadConsistency.Linearizable;
        return await Probes.ReadAsync(store, consistency, options.HealthTimeout, http.RequestAborted) is { } reason
            ? "RANGE ERROR:" + reason
            : null;
    }

    private static Task JsonAsync(HttpContext http, int status, string body)
    {
        http.Response.StatusCode = status;
        http.Response.ContentType = "application/json";
        return http.Response.WriteAsync(body);
    }
}
