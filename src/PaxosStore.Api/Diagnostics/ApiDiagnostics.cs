using System.Diagnostics;
using System.Diagnostics.Metrics;
using Microsoft.AspNetCore.Http;

namespace PaxosStore.Api;

/// <summary>The meter and the activity source of all APIs.</summary>
internal static class ApiDiagnostics
{
    public const string Name = "PaxosStore.Api";

    private static readonly ActivitySource Source = new(Name);

    public static Meter CreateApiMeter(this IMeterFactory meters) => meters.Create(Name);

    /// <summary>
    /// Starts a request span, or returns null if there is no listener. Spans contain no keys or values.
    /// </summary>
    /// <param name="api">The name of the API.</param>
    /// <param name="operation">The method or route.</param>
    /// <param name="http">The HTTP request, whose <c>traceparent</c> header names the parent span.</param>
    public static Activity? StartRequest(string api, string operation, HttpContext? http = null)
    {
        if (!Source.HasListeners())
        {
            return null;
        }

        var headers = http?.Request.Headers;
        ActivityContext.TryParse(headers?.TraceParent, headers?.TraceState, isRemote: true, out var parent);
        return StartRequest(api, operation, parent);
    }

    /// <summary>Starts a request span below the span of a caller in this process.</summary>
    public static Activity? StartRequest(string api, string operation, ActivityContext parent)
    {
        if (!Source.HasListeners())
        {
            return null;
        }

        // The web server's own activity is not exported, so it must not become the parent.
        Activity.Current = null;
        return Source.StartActivity(operation, ActivityKind.Server, parent)?.SetTag("paxosstore.api", api);
    }

    /// <summary>Creates a gauge that has no sample while <paramref name="observe"/> returns null.</summary>
    public static void Gauge(this Meter meter, string name, string description, Func<double?> observe) =>
        meter.CreateObservableGauge<double>(
            name,
            IEnumerable<Measurement<double>> () => observe() is { } value ? [new(value)] : [],
            description: description
        );

    /// <summary>Creates a counter that starts at zero, so that rate queries include its first increment.</summary>
    public static Counter<long> Counter(this Meter meter, string name, string description)
    {
        var counter = meter.CreateCounter<long>(name, description: description);
        counter.Add(0);
        return counter;
    }
}
