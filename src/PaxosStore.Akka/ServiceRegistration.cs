using System.Net;
using Akka.Configuration;

namespace PaxosStore.AkkaNet;

/// <summary>The name and address under which a node registers. The store holds it as JSON.</summary>
internal sealed record ServiceRegistration(string Service, string Host, int Port)
{
    private const string BootstrapPath = "cluster.bootstrap.contact-point-discovery";
    private const string DefaultManagementPort = "8558";

    /// <summary>Reads the discovery section. Missing values follow Akka.Management's settings and defaults.</summary>
    public static ServiceRegistration From(Config section, Config root, string systemName)
    {
        var port = section.GetOptional("public-port")
            ?? GetManagementSetting(root, "http.port")
            ?? DefaultManagementPort;
        if (!ushort.TryParse(port, out var portNumber) || portNumber == 0)
        {
            throw new ConfigurationException(
                $"Cannot register the port '{port}'. Set {PaxosDiscovery.ConfigPath}.public-port to 1 through 65535."
            );
        }

        var service = section.GetOptional("service-name") ?? BootstrapName(root, systemName);
        var host = section.GetOptional("public-hostname")
            ?? GetManagementSetting(root, "http.hostname")
            ?? Dns.GetHostAddresses(Dns.GetHostName())[0].ToString();
        return new ServiceRegistration(service, host, portNumber);
    }

    private static string BootstrapName(Config root, string systemName)
    {
        if (GetManagementSetting(root, $"{BootstrapPath}.effective-name") is { } effective)
        {
            return effective;
        }

        var name = GetManagementSetting(root, $"{BootstrapPath}.service-name")
            ?? Environment.GetEnvironmentVariable("AKKA__CLUSTER__BOOTSTRAP__SERVICE_NAME")
            ?? systemName.ToLowerInvariant();
        return GetManagementSetting(root, $"{BootstrapPath}.service-namespace") is { } suffix
            ? $"{name}.{suffix}"
            : name;
    }

    // Akka.Management marks unset values with placeholders such as "<hostname>".
    private static string? GetManagementSetting(Config root, string path) =>
        root.GetOptional($"akka.management.{path}") is { } value && !value.StartsWith('<') ? value : null;
}
