using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using OpenTelemetry.Logs;
using OpenTelemetry.Metrics;
using OpenTelemetry.Resources;
using OpenTelemetry.Trace;

namespace PaxosStore.Server.Hosting;

/// <summary>Exports traces, metrics and logs over OTLP, as configured by the <c>OTEL_*</c> variables.</summary>
internal static class OtlpExport
{
    public static void AddOtlpExport(this WebApplicationBuilder builder, string memberName)
    {
        var variables = new ConfigurationBuilder()
            .AddEnvironmentVariables()
            .Build()
            .AsEnumerable()
            .Where(variable => variable.Key.StartsWith("OTEL_", StringComparison.Ordinal));
        builder.Configuration.AddInMemoryCollection(variables);
        var telemetry = builder
            .Services.AddOpenTelemetry()
            .ConfigureResource(resource =>
                resource
                    .AddService("paxosstore", serviceVersion: Lifecycle.Version, serviceInstanceId: memberName)
                    .AddEnvironmentVariableDetector()
            );
        if (IsExported(builder.Configuration, "TRACES"))
        {
            telemetry.WithTracing(traces => traces.AddSource("PaxosStore.*").AddOtlpExporter());
        }

        if (IsExported(builder.Configuration, "METRICS"))
        {
            telemetry.WithMetrics(metrics => metrics.AddOtlpExporter());
        }

        if (IsExported(builder.Configuration, "LOGS"))
        {
            telemetry.WithLogging(logs => logs.AddOtlpExporter(), logs => logs.IncludeFormattedMessage = true);
        }
    }

    private static bool IsExported(ConfigurationManager variables, string signal) =>
        variables[$"OTEL_{signal}_EXPORTER"] is { Length: > 0 } exporters
            ? exporters.Split(',').Contains("otlp")
            : variables["OTEL_EXPORTER_OTLP_ENDPOINT"] is { Length: > 0 };
}
