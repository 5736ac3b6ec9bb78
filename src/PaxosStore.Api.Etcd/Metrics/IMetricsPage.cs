using Microsoft.AspNetCore.Builder;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>Serves <c>/metrics</c>. A host registers one to replace the page in Prometheus's text format.</summary>
public interface IMetricsPage
{
    /// <summary>Ends the pipeline of the page's GET requests.</summary>
    void Serve(IApplicationBuilder pipeline);
}
