using System.Net;
using System.Net.Security;
using System.Security.Cryptography.X509Certificates;
using PaxosStore.Api.Consul.Agent;
using PaxosStore.Formats;
using PaxosStore.Node;
using PaxosStore.Node.Tls;
using PaxosStore.Server.Options;

namespace PaxosStore.Server.Agent;

/// <summary>The flags of <c>paxosstore agent</c>.</summary>
internal static class AgentFlags
{
    private const string Group = "Agent";

    private static readonly ConfigOption<Uri[]> Servers = OptionKind.Urls(
        Group,
        "servers",
        "URLS",
        "URLs of the Consul API of all members.",
        listens: false
    ) with
    {
        DerivedDefault = "required",
    };

    private static readonly ConfigOption<string> NodeName = new(
        Group,
        "node",
        "NAME",
        "Name of this host's node.",
        "a host name",
        ParseNodeName
    )
    {
        DerivedDefault = "the host name",
    };

    private static readonly ConfigOption<IPAddress> Advertise = Address(
        "advertise",
        "Address at which other hosts reach this host's services."
    ) with
    {
        DerivedDefault = "the address of the default route",
    };

    private static readonly ConfigOption<IPAddress> Client = Address(
        "client",
        "Address on which the agent serves HTTP and DNS."
    ) with
    {
        Default = "127.0.0.1",
    };

    private static readonly ConfigOption<int> HttpPort = Port("http-port", "8500", min: 1, "Port of the HTTP API.");

    private static readonly ConfigOption<int> DnsPort = Port("dns-port", "8600", min: 0, "DNS port; 0 disables DNS.");

    private static readonly ConfigOption<int> ServerDnsPort = Port(
        "server-dns-port",
        "8600",
        min: 1,
        "DNS port of the members."
    );

    private static readonly ConfigOption<string> ConfigDirectory = OptionalPath(
        "config-dir",
        "Directory with service and check definitions in .json and .hcl files. SIGHUP reloads it."
    );

    private static readonly ConfigOption<bool> LocalScriptChecks = OptionKind.Switch(
        Group,
        "enable-local-script-checks",
        "Run the script checks that the files in --config-dir define. Clients can never register one."
    );

    private static readonly ConfigOption<string> TokenFile = OptionalPath(
        "token-file",
        "File with the agent's ACL token, which needs write access to the node."
    );

    private static readonly ConfigOption<string> CaFile = OptionalPath(
        "ca-file",
        "PEM file with the authorities that verify the members, in place of the system's."
    );

    private static readonly ConfigOption<string> CertFile = OptionalPath(
        "cert-file",
        "PEM file with the client certificate that the agent presents to the members."
    );

    private static readonly ConfigOption<string> KeyFile = OptionalPath(
        "key-file",
        "PEM file with the key of --cert-file."
    );

    internal static IReadOnlyList<ConfigOption> All { get; } =
    [
        Servers,
        NodeName,
        Advertise,
        Client,
        HttpPort,
        DnsPort,
        ServerDnsPort,
        ConfigDirectory,
        LocalScriptChecks,
        TokenFile,
        CaFile,
        CertFile,
        KeyFile,
        OptionTable.Level,
        OptionTable.LogsJson,
    ];

    internal static ConfigOption Find(string name) =>
        All.FirstOrDefault(option => option.Name == name) ?? throw new NodeStartupException($"unknown flag --{name}");

    /// <exception cref="NodeStartupException">A flag is missing or invalid.</exception>
    internal static AgentOptions ToOptions(OptionValues values)
    {
        if (!values.Has(Servers) || values.Get(Servers).Length == 0)
        {
            throw new NodeStartupException("--servers is required, such as http://10.0.0.1:8500,http://10.0.0.2:8500");
        }

        var name = GetOptional(values, NodeName)
            ?? ParseNodeName(Dns.GetHostName())
            ?? throw new NodeStartupException("the host name is not a valid node name: set one with --node");
        var address = GetOptional(values, Advertise) ?? ExternalAddress.Find();
        var client = DualStack.Widen(values.Get(Client));
        return new AgentOptions(name, address, values.Get(Servers))
        {
            HttpEndPoint = new IPEndPoint(client, values.Get(HttpPort)),
            DnsEndPoint = values.Get(DnsPort) == 0 ? null : new IPEndPoint(client, values.Get(DnsPort)),
            ServerDnsPort = values.Get(ServerDnsPort),
            ConfigDirectory = GetOptional(values, ConfigDirectory),
            EnableLocalScriptChecks = values.Get(LocalScriptChecks),
            Token = GetOptional(values, TokenFile) is { } path ? ReadToken(path) : "",
            Tls = ReadTls(values),
        };
    }

    private static string ReadToken(string path)
    {
        var token = ConfigFiles.ReadText(path, TokenFile.Flag).Trim();
        return Guid.TryParseExact(token, "D", out _)
            ? token
            : throw new NodeStartupException($"--token-file: {path} must contain only the SecretID of a token");
    }

    private static SslClientAuthenticationOptions ReadTls(OptionValues values)
    {
        if (values.Has(CertFile) != values.Has(KeyFile))
        {
            throw new NodeStartupException("--cert-file and --key-file must be given together");
        }

        var hasTlsFlags = values.Has(CaFile) || values.Has(CertFile);
        if (hasTlsFlags && !values.Get(Servers).All(NodeSettings.IsTls))
        {
            throw new NodeStartupException("--ca-file and --cert-file need https URLs in --servers");
        }

        var tls = new SslClientAuthenticationOptions();
        if (values.Has(CaFile))
        {
            tls.CertificateChainPolicy = new X509ChainPolicy
            {
                TrustMode = X509ChainTrustMode.CustomRootTrust,
                RevocationMode = X509RevocationMode.NoCheck,
            };
            tls.CertificateChainPolicy.CustomTrustStore.AddRange(ReadCertificates(values, CaFile));
        }

        if (values.Has(CertFile))
        {
            var chain = ReadCertificates(values, CertFile);
            var certificate = PemCertificate.Load(
                File.ReadAllText(values.Get(CertFile)),
                File.ReadAllText(values.Get(KeyFile))
            );
            tls.ClientCertificateContext = SslStreamCertificateContext.Create(certificate, chain, offline: true);
        }

        return tls;
    }

    private static X509Certificate2Collection ReadCertificates(OptionValues values, ConfigOption<string> file)
    {
        var certificates = new X509Certificate2Collection();
        certificates.ImportFromPem(ConfigFiles.ReadText(values.Get(file), file.Flag));
        return certificates.Count > 0
            ? certificates
            : throw new NodeStartupException($"{file.Flag}: {values.Get(file)} contains no PEM certificate");
    }

    private static string? ParseNodeName(string text) => ConsulValues.ParseDomain(text) is null ? null : text;

    private static T? GetOptional<T>(OptionValues values, ConfigOption<T> option)
        where T : class => values.Has(option) ? values.Get(option) : null;

    private static ConfigOption<IPAddress> Address(string name, string help) =>
        new(Group, name, "ADDRESS", help, "an IP address", text => IPAddress.TryParse(text, out var ip) ? ip : null);

    private static ConfigOption<int> Port(string name, string value, int min, string help) =>
        OptionKind.Number<int>(Group, name, "PORT", help, min: min, max: IPEndPoint.MaxPort) with
        {
            Default = value,
        };

    private static ConfigOption<string> OptionalPath(string name, string help) =>
        OptionKind.Path(Group, name, "PATH", help);
}
