using System.Text.Json.Nodes;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>Serves <c>/debug/vars</c>.</summary>
internal static class DebugVars
{
    /// <summary>
    /// Writes the Go expvar variables that have a .NET equivalent. Command-line arguments are omitted, because they may
    /// contain a password.
    /// </summary>
    internal static async Task WriteAsync(HttpContext http)
    {
        if (await EtcdHttp.RejectIfNotGetAsync(http))
        {
            return;
        }

        var memory = GC.GetGCMemoryInfo();
        var variables = new JsonObject
        {
            ["cmdline"] = new JsonArray(Path.GetFileName(Environment.ProcessPath)),
            ["memstats"] = new JsonObject
            {
                ["Alloc"] = GC.GetTotalMemory(false),
                ["TotalAlloc"] = GC.GetTotalAllocatedBytes(),
                ["Sys"] = memory.TotalCommittedBytes,
                ["NumGC"] = memory.Index,
            },
        };
        http.Response.ContentType = "application/json; charset=utf-8";
        await http.Response.WriteAsync(variables.ToJsonString());
    }
}
