using System.Net;
using System.Net.Security;
using PaxosStore.Api.Consul;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Node;
using PaxosStore.Platform.Tls;
using PaxosStore.Server.Options;

namespace PaxosStore.Server.Agent;

/// <summary>The flags of <c>paxosstore agent</c>.</summary>
internal static class AgentFlags
{
    private const int DefaultHttpPort = 8500;
    private const int DefaultDnsPort = 8600;

    /// <summary>The flags in <c>agent.conf</c>, and the server's flags for logging.</summary>
    internal static IReadOnlyDictionary<string, ConfigOption> All { get; } = ReadFlags();

    /// <exception cref="MemberStartupException">A flag is unknown, or its value is missing or invalid.</exception>
    internal static CommandLine Parse(IReadOnlyList<string> arguments) =>
        CommandLine.Parse(arguments, new OptionValues { Options = All }, Find);

    /// <exception cref="MemberStartupException">A flag is missing or invalid.</exception>
    /// <exception cref="IOException">A file in the directory of definitions is invalid.</exception>
    internal static AgentOptions ToOptions(OptionValues values)
    {
        var servers = values.Get<Uri[]>("servers");
        if (servers.Length == 0)
        {
            throw new MemberStartupException(
                "--servers is required, such as http://10.0.0.1:8500,http://10.0.0.2:8500"
            );
        }

        var directory = values.Get<string>("config-dir") is { Length: > 0 } given ? given : null;
        var ignored = Array.ConvertAll(values.Get<string[]>("ignore-settings"), setting => setting.ToLowerInvariant());
        var files = AgentSettings.Read(directory, values.Get<bool>("enable-local-script-checks"), ignored);
        var name = values.Get<string?>("node")
            ?? files.FindNodeName()
            ?? DnsValues.ParseHostName(Dns.GetHostName())
            ?? throw new MemberStartupException("the host name is not a valid node name: set one with --node");
        var address = values.Get<IPAddress?>("advertise") ?? files.FindAddress() ?? ExternalAddress.Find();
        var defaultToken = ConsulOptions.ReadToken(values, "default-token-file");
        var client = values.Has("client") ? values.Get<IPAddress[]>("client") : null;
        var httpAddresses = client ?? files.FindHttpAddresses(defaultToken.Length > 0 || values.Has("cert-file"));
        var dnsPort = values.Get<int?>("dns-port") ?? files.FindDnsPort() ?? DefaultDnsPort;
        return new AgentOptions(name, address, servers)
        {
            HttpEndPoints = ListenAt(
                httpAddresses,
                values.Get<int?>("http-port") ?? files.FindHttpPort() ?? DefaultHttpPort
            ),
            DnsEndPoints = dnsPort == 0 ? [] : ListenAt(client ?? files.FindDnsAddresses(), dnsPort),
            ServerDnsPort = values.Get<int>("server-dns-port"),
            DataDirectory = values.Get<string>("data-dir") is { Length: > 0 } data ? data : null,
            ConfigDirectory = directory,
            IgnoredSettings = ignored,
            EnableLocalScriptChecks = values.Get<bool>("enable-local-script-checks"),
            Token = ConsulOptions.ReadToken(values, "token-file"),
            DefaultToken = defaultToken,
            Tls = ReadTls(values, servers),
        };
    }

    /// <summary>A wildcard takes the port on all addresses, so no other could be bound beside it.</summary>
    private static IPEndPoint[] ListenAt(IPAddress[]? addresses, int port)
    {
        IPAddress[] all = [.. (addresses ?? [IPAddress.Loopback]).Select(DualStack.Widen).Distinct()];
        var wildcard = Array.Find(all, address => address.Equals(IPAddress.Any) || address.Equals(IPAddress.IPv6Any));
        return Array.ConvertAll(wildcard is null ? all : [wildcard], address => new IPEndPoint(address, port));
    }

    private static OrderedDictionary<string, ConfigOption> ReadFlags()
    {
        var flags = OptionFile.Read(typeof(AgentFlags).Assembly, "agent.conf");
        flags.Add("log-level", OptionFile.Reference["log-level"]);
        flags.Add("log-format", OptionFile.Reference["log-format"]);
        return flags;
    }

    private static ConfigOption Find(string name) =>
        All.GetValueOrDefault(name) ?? throw new MemberStartupException($"unknown flag --{name}");

    private static SslClientAuthenticationOptions ReadTls(OptionValues values, Uri[] servers)
    {
        if (values.Has("cert-file") != values.Has("key-file"))
        {
            throw new MemberStartupException("--cert-file and --key-file must be given together");
        }

        var hasTlsFlags = values.Has("ca-file") || values.Has("cert-file");
        if (hasTlsFlags && !servers.All(MemberSettings.IsTls))
        {
            throw new MemberStartupException("--ca-file and --cert-file need https URLs in --servers");
        }

        var tls = ChainCheck.CreateClientOptions(
            values.Has("ca-file") ? ReadPem(values, "ca-file").GetCertificates() : null
        );
        if (values.Has("cert-file"))
        {
            tls.ClientCertificateContext = ReadPem(values, "cert-file").CreateContext(ReadPem(values, "key-file"));
        }

        return tls;
    }

    private static PemFile ReadPem(OptionValues values, string option)
    {
        var path = values.Get<string>(option);
        try
        {
            return new PemFile(path, TextFile.ReadBytes(path), $"--{option}");
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ArgumentException)
        {
            throw new MemberStartupException(
                $"--{option}: can't read {path} ({e.Message}): check that the file exists and is readable"
            );
        }
    }
}
