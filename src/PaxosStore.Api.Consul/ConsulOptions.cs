using System.Net;
using PaxosStore.Platform.Options;

namespace PaxosStore.Api.Consul;

/// <summary>Options of the Consul API.</summary>
/// <param name="NodeName">The name of this server's node in the catalog.</param>
/// <param name="Address">The address at which other hosts reach this server.</param>
/// <param name="Values">The member's options. <c>reference.conf</c> describes them.</param>
public sealed record ConsulOptions(string NodeName, string Address, OptionValues Values)
{
    private const int DefaultPort = 8500;

    /// <summary>Creates the default options.</summary>
    public ConsulOptions(string nodeName, string address)
        : this(nodeName, address, []) { }

    /// <summary>The listen URLs of the HTTP API.</summary>
    public IReadOnlyList<Uri> Urls { get; private init; } = [];

    /// <summary>The name of the only datacenter.</summary>
    public string Datacenter { get; init; } = Values.Get<string>("consul-datacenter");

    /// <summary>The maximum size of a request body in bytes. The default is Consul's.</summary>
    public int MaxRequestBytes { get; init; } = Values.Get<int?>("max-request-bytes") ?? (512 * 1024);

    /// <summary>The proxies whose <c>X-Forwarded-For</c> header identifies the client.</summary>
    public IReadOnlyList<IPNetwork> TrustedProxies { get; init; } = Values.Get<IPNetwork[]>("consul-trusted-proxies");

    /// <summary>Whether all clients share one node, as they do when they call one central Consul agent.</summary>
    public bool UseSharedNode { get; init; } = Values.Get<bool>("consul-shared-node");

    /// <summary>The shortest TTL that a new session may have.</summary>
    public TimeSpan MinSessionTtl { get; init; } = Values.Get<TimeSpan>("consul-session-ttl-min");

    /// <summary>How long a node stays in the catalog after its agent has died.</summary>
    public TimeSpan DeadNodeTimeout { get; init; } = Values.Get<TimeSpan>("consul-dead-node-timeout");

    /// <summary>The ACL token for DNS and for requests without credentials, or an empty string.</summary>
    public string DefaultToken { get; init; } = ReadToken(Values, "consul-default-token-file");

    /// <summary>The networks that health checks may connect to. An empty list allows any network.</summary>
    public IReadOnlyList<IPNetwork> CheckNetworks { get; init; } = Values.Get<IPNetwork[]>("consul-check-networks");

    /// <summary>Whether this server runs health checks and its node's lease. Only tests turn this off.</summary>
    public bool RunsChecks { get; init; } = true;

    /// <summary>The addresses on which the server answers DNS queries, over UDP and TCP.</summary>
    public IReadOnlyList<IPEndPoint> DnsEndPoints { get; init; } = [];

    /// <summary>The DNS domain of services and nodes.</summary>
    public string Domain { get; init; } = Values.Get<string>("consul-domain");

    /// <summary>The DNS servers that resolve names outside <see cref="Domain"/>, in order of preference.</summary>
    public IReadOnlyList<IPEndPoint> Recursors { get; init; } = Values.Get<IPEndPoint[]>("consul-recursors");

    /// <summary>How long resolvers may cache the records of a service.</summary>
    public TimeSpan ServiceTtl { get; init; } = Values.Get<TimeSpan>("consul-dns-service-ttl");

    /// <summary>How long resolvers may cache the records of a node.</summary>
    public TimeSpan NodeTtl { get; init; } = Values.Get<TimeSpan>("consul-dns-node-ttl");

    /// <summary>Whether DNS leaves out the instances that have a warning.</summary>
    public bool DnsOnlyPassing { get; init; } = Values.Get<bool>("consul-dns-only-passing");

    /// <summary>Whether a UDP answer that lacks some instances has the truncation flag.</summary>
    public bool DnsMarksTruncation { get; init; } = Values.Get<bool>("consul-dns-enable-truncate");

    /// <summary>Reads and checks the options. Returns null if the API is disabled.</summary>
    /// <exception cref="MemberStartupException">An option is invalid.</exception>
    public static ConsulOptions? Read(OptionValues values)
    {
        var urls = ListenUrls.Read(values, OptionKeys.ConsulListenUrls, values.Get<bool>("consul"), DefaultPort);
        if (urls.Length == 0)
        {
            return null;
        }

        var advertised = values.Get(OptionKeys.AdvertiseClientUrls).FirstOrDefault(urls[0]);
        var dnsPort = values.Get<int>("consul-dns-port");
        var addresses = urls.Select(DualStack.GetListenAddress).Distinct();
        return new ConsulOptions(values.Get(OptionKeys.Name), advertised.IdnHost, values)
        {
            Urls = urls,
            DnsEndPoints = dnsPort == 0 ? [] : [.. addresses.Select(address => new IPEndPoint(address, dnsPort))],
        };
    }

    /// <summary>Reads the ACL token in the file that an option names. No file or an empty one gives none.</summary>
    /// <exception cref="MemberStartupException">The file is unreadable, or holds something else.</exception>
    public static string ReadToken(OptionValues values, string option)
    {
        ArgumentNullException.ThrowIfNull(values);
        if (values.Get<string>(option) is not { Length: > 0 } path)
        {
            return "";
        }

        if (Guid.TryParseExact(path, "D", out _) && !File.Exists(path))
        {
            // The usual error would put the token into the log, as the name of a missing file.
            throw new MemberStartupException($"--{option} names a file: save the token in one, and give its path");
        }

        var token = OptionValue.ReadFile(path, $"--{option}").Trim();
        return token.Length == 0 || Guid.TryParseExact(token, "D", out _)
            ? token
            : throw new MemberStartupException($"--{option}: {path} must contain only the SecretID of a token");
    }

    /// <summary>Rejects a request that names another datacenter.</summary>
    internal void RequireLocalDatacenter(string? name)
    {
        if (!string.IsNullOrEmpty(name) && name != Datacenter)
        {
            throw ConsulException.ServerError("No path to datacenter");
        }
    }
}
