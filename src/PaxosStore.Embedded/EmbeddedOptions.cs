using System.Net;
using Microsoft.Extensions.Logging;
using PaxosStore.Client;
using PaxosStore.Node;
using PaxosStore.Platform.Options;

namespace PaxosStore.Embedded;

/// <summary>Options for an embedded member. They are bound from the configuration section <c>PaxosStore</c>.</summary>
public sealed class EmbeddedOptions
{
    /// <summary>
    /// The member's name, unique in its cluster. If it stays <c>default</c>, and <see cref="Members"/> names other
    /// members, the host's name selects one of them. An instance on any other host is then a client of those members.
    /// </summary>
    public string Name { get; set; } = OptionFile.Reference[OptionKeys.Name.Name].Default;

    /// <summary>The directory for the journal and snapshots; null for <c>(name).paxosstore</c>.</summary>
    public string? DataDirectory { get; set; }

    /// <summary>
    /// The peer URLs of the members by name, the same on all instances. If it is empty, the member runs alone or joins.
    /// Without this option, <see cref="Join"/> and <see cref="ListenPeerUrl"/>, a sole member opens no peer port.
    /// </summary>
    public IDictionary<string, string> Members { get; } = new Dictionary<string, string>();

    /// <summary>
    /// The peer URL of a member of a running cluster, to which this member has been added. It then needs only
    /// <see cref="ListenPeerUrl"/> instead of <see cref="Members"/>. A member with data ignores it.
    /// </summary>
    public string? Join { get; set; }

    /// <summary>
    /// The URL to listen on for other members. Defaults to this member's entry in <see cref="Members"/>. Required if
    /// that entry has a host name instead of an IP address.
    /// </summary>
    public string? ListenPeerUrl { get; set; }

    /// <summary>
    /// The URL on which a member serves the etcd API, for <c>paxosctl</c> and other processes; null for none. With
    /// <c>https://</c>, it needs the settings <c>cert-file</c> and <c>key-file</c>. An instance that is a client calls
    /// this port on the hosts of <see cref="Members"/>, unless <c>PaxosStoreClient:Endpoints</c> is set.
    /// </summary>
    public string? ListenClientUrl { get; set; }

    /// <summary>
    /// The user whose permissions apply to the application while authentication is enabled. A member needs no
    /// password, because the process owns its files anyway. A client signs in with <c>PaxosStoreClient:Password</c>.
    /// </summary>
    public string? User { get; set; }

    /// <summary>
    /// How long old revisions stay readable. Null keeps an hour, within the quota. Zero keeps all.
    /// </summary>
    public TimeSpan? CompactionRetention { get; set; }

    /// <summary>
    /// Further options under the names of the server's flags, such as <c>election-timeout</c>,
    /// <c>quota-backend-bytes</c> or <c>peer-cert-file</c>.
    /// </summary>
    public IDictionary<string, string> Settings { get; } = new Dictionary<string, string>();

    /// <summary>Changes the checked settings. The test kit uses it to move a member's files and ports.</summary>
    internal Func<MemberSettings, MemberSettings> Adjust { get; set; } = settings => settings;

    /// <summary>The name of the host. The test kit gives each of its nodes another one.</summary>
    internal string HostName { get; set; } = Dns.GetHostName();

    /// <summary>Creates the client of an instance without a member, in place of the configured one; or null.</summary>
    internal Func<ILoggerFactory, PaxosStoreClient>? CreateClient { get; set; }

    /// <summary>Whether a failed member sets the exit code. A node of the test kit shares its process.</summary>
    internal bool OwnsProcess { get; set; } = true;
}
