using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Dashboard.Services;

/// <summary>A service, with the worst status of its instances.</summary>
public sealed record ServiceRow(string Name, CheckStatus Status, int Passing, int Instances);

/// <summary>The services that match a search, failing ones first, and the instances of the selected one.</summary>
public sealed class CatalogReport
{
    internal const int MaxRows = 200;
    internal const int MaxInstances = 100;

    /// <param name="catalog">The catalog as the visitor may see it.</param>
    /// <param name="search">A part of the names.</param>
    /// <param name="selected">The service that the address names, or null.</param>
    /// <param name="shown">The service on the screen, which stays there when another one moves to the top.</param>
    internal CatalogReport(ConsulCatalog catalog, string search, string? selected, string? shown)
    {
        var services = catalog
            .SampledServices.Select(service => service.Record.Name)
            .Distinct(StringComparer.OrdinalIgnoreCase)
            .Where(name => name.Contains(search, StringComparison.OrdinalIgnoreCase))
            .Select(name => Summarize(name, [.. catalog.HealthOf(name).Select(instance => instance.Status)]))
            .OrderByDescending(service => service.Status)
            .ThenBy(service => service.Name, StringComparer.OrdinalIgnoreCase)
            .ToList();
        HasMoreServices = services.Count > MaxRows;
        Services = [.. services.Take(MaxRows)];

        var name = selected ?? (services.Find(service => service.Name == shown) ?? services.FirstOrDefault())?.Name;
        if (name is not null)
        {
            var instances = catalog.HealthOf(name).OrderByDescending(instance => instance.Status).ToList();
            Selected = Summarize(name, [.. instances.Select(instance => instance.Status)]);
            Instances = [.. instances.Take(MaxInstances)];
        }
    }

    internal IReadOnlyList<ServiceRow> Services { get; }

    internal bool HasMoreServices { get; }

    internal ServiceRow? Selected { get; }

    internal IReadOnlyList<ServiceEntry> Instances { get; } = [];

    private static ServiceRow Summarize(string name, CheckStatus[] statuses) =>
        new(name, statuses.DefaultIfEmpty().Max(), statuses.Count(s => s == CheckStatus.Passing), statuses.Length);
}
