using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>An entry of a service's <c>Ports</c>, which Consul has from 1.22 on.</summary>
internal sealed record ServicePort
{
    public string Name { get; set; } = "";
    public long Port { get; set; }
    public bool Default { get; set; }

    internal static ServicePort[]? From(CatalogService service) =>
        service.Ports.IsEmpty
            ? null
            :
            [
                .. service.Ports.Select(port => new ServicePort
                {
                    Name = port.Name,
                    Port = port.Port,
                    Default = port.Port == service.Port,
                }),
            ];

    /// <summary>
    /// Returns the port that older clients see. <paramref name="port"/> may repeat the default of the list, so that a
    /// service can be registered as it was read.
    /// </summary>
    /// <exception cref="ConsulException">The ports are invalid.</exception>
    internal static long GetDefault(ServicePort[]? ports, long port)
    {
        if (ports is null or [])
        {
            return port;
        }

        if (ports.Any(entry => string.IsNullOrWhiteSpace(entry.Name) || entry.Port is < 1 or > ushort.MaxValue))
        {
            throw ConsulException.BadRequest("Invalid Ports: each needs a Name, and a Port from 1 to 65535");
        }

        var names = ports.DistinctBy(entry => entry.Name).Count();
        if (names < ports.Length || ports.DistinctBy(entry => entry.Port).Count() < ports.Length)
        {
            throw ConsulException.BadRequest("Invalid Ports: each Name and each Port must be unique");
        }

        if (Array.FindAll(ports, entry => entry.Default) is not [var chosen])
        {
            throw ConsulException.BadRequest("Invalid Ports: exactly one must be the Default");
        }

        return port == 0 || port == chosen.Port
            ? chosen.Port
            : throw ConsulException.BadRequest("Invalid Ports: set either Port or Ports");
    }
}
