using PaxosStore.Platform.Options;

namespace PaxosStore.Cli.Setup;

/// <summary>The folder of a running member. A member that joins gets its ports, its TLS and its options.</summary>
/// <param name="Config">The folder's paxosstore.conf.</param>
internal sealed record ModelMember(ConfigFile Config)
{
    // These concern one member, or init derives them.
    private static readonly string[] OwnKeys =
    [
        "name",
        "data-dir",
        "backup-dir",
        "storage-connection",
        "storage-provider",
        "initial-cluster",
        "initial-cluster-state",
        "join",
        "auto-found",
        "members-moved",
        "listen-peer-urls",
        "initial-advertise-peer-urls",
        "peer-cert-file",
        "peer-key-file",
        "peer-trusted-ca-file",
        "peer-crl-file",
        "peer-cert-allowed-hostname",
        "listen-client-urls",
        "advertise-client-urls",
        "take-over-client-urls",
        "cert-file",
        "key-file",
        "trusted-ca-file",
        "client-crl-file",
        "client-cert-auth",
    ];

    internal string Folder => Path.GetDirectoryName(Config.Path)!;

    internal Uri? ClientUrl => GetUrl("advertise-client-urls") ?? GetUrl("listen-client-urls");

    internal Uri? PeerUrl => GetUrl("initial-advertise-peer-urls");

    internal int? TakeOverPort => GetUrl("take-over-client-urls")?.Port;

    internal bool ServesTls => ClientUrl?.Scheme != Uri.UriSchemeHttp;

    internal bool RequiresCertificates => ServesTls && Config.Get("trusted-ca-file") is not null;

    internal bool TrustsEtcd => Path.GetFileName(Config.Get("trusted-ca-file")) == EtcdSite.Authorities;

    internal bool HasEtcdCertificate => Path.GetFileNameWithoutExtension(Config.Get("cert-file")) == EtcdSite.Server;

    /// <summary>
    /// Returns the member at the first of the hosts that has a folder, or else the last changed one, or null.
    /// </summary>
    internal static ModelMember? Find(string directory, IEnumerable<string> hosts)
    {
        var parent = Path.Combine(directory, HostFolder.ParentName);
        var members = (Directory.Exists(parent) ? Directory.GetDirectories(parent) : [])
            .Select(folder => Path.Combine(folder, Installation.ServerFileName))
            .Where(File.Exists)
            .OrderByDescending(File.GetLastWriteTimeUtc)
            .Select(file => new ModelMember(ConfigFile.Read(file, "paxosstore")))
            .ToList();
        return hosts.SelectMany(host => members.Where(member => member.IsAt(host))).Concat(members).FirstOrDefault();
    }

    /// <summary>Returns the options that a new member takes over.</summary>
    /// <param name="listen">The address on which the new member listens.</param>
    internal IEnumerable<(string Key, string Value)> GetOptions(string listen) =>
        from key in Config.Values.Keys.Except(OwnKeys)
        let value = Config.Get(key)
        where value is not null
        select (
            key,
            key.EndsWith("-urls", StringComparison.Ordinal)
                ? value.Replace($"//{PeerUrl?.Host}:", $"//{ClusterLayout.Bracket(listen)}:", StringComparison.Ordinal)
                : value
        );

    private bool IsAt(string host) => host.Equals(PeerUrl?.DnsSafeHost, StringComparison.OrdinalIgnoreCase);

    /// <summary>Prefers TLS, because a second URL without it may be meant for one host only.</summary>
    private Uri? GetUrl(string key) =>
        Config
            .Get(key)
            ?.Split(',', StringSplitOptions.TrimEntries)
            .Select(text => OptionValue.ParseUrl(text.TrimEnd('/')))
            .OfType<Uri>()
            .MaxBy(url => url.Scheme == Uri.UriSchemeHttps);
}
