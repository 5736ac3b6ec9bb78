using System.Security.Cryptography.X509Certificates;
using PaxosStore.Cli.Connections;
using PaxosStore.Client;
using PaxosStore.Client.Administration;

namespace PaxosStore.Cli.Doctor;

/// <summary>The observations from which the checks draw their findings.</summary>
/// <param name="Members">The members, or the endpoints if <paramref name="Directory"/> failed.</param>
/// <param name="Directory">The member list.</param>
/// <param name="ReadFailure">The failure of a linearizable read, or null.</param>
/// <param name="Status">The status of one member, which has the cluster's alarms.</param>
/// <param name="Apis">Which APIs serve callers without credentials.</param>
/// <param name="OwnCertificate">The client certificate of paxosctl, or null.</param>
/// <param name="Now">The time of the observations.</param>
internal sealed record ClusterFacts(
    IReadOnlyList<MemberFacts> Members,
    Attempt<MemberDirectory> Directory,
    PaxosStoreException? ReadFailure,
    Attempt<MemberStatus> Status,
    Attempt<ApiStatus> Apis,
    X509Certificate2? OwnCertificate,
    DateTimeOffset Now
)
{
    /// <summary>Gets the members that have run before. The others have nothing to check.</summary>
    internal IEnumerable<MemberFacts> Started => Members.Where(member => member.Entry is not { Name: "" });

    /// <summary>Returns the started members that report a metric, with its value.</summary>
    internal IEnumerable<(MemberFacts Member, double Value)> With(string metric) =>
        Started.Where(member => member[metric] is not null).Select(member => (member, member[metric]!.Value));

    internal IEnumerable<MemberFacts> Without(string metric) => Started.Where(member => member[metric] is null);
}

/// <summary>The observations of one member.</summary>
/// <param name="Name">The member's name, its ID if it has none, or the endpoint if the member list is unknown.</param>
/// <param name="Entry">The entry in the member list, if that is known.</param>
/// <param name="Endpoint">The client URL; null if the member has published none.</param>
/// <param name="Metrics">The latest metrics; null if the member did not answer.</param>
/// <param name="Failure">The reason why the metrics are missing.</param>
internal sealed record MemberFacts(
    string Name,
    ClusterMember? Entry,
    Uri? Endpoint,
    MetricsPage? Metrics,
    string? Failure
)
{
    /// <summary>Gets the metrics of at least one second before <see cref="Metrics"/>.</summary>
    internal MetricsPage? Earlier { get; init; }

    internal bool HasLeader => this["etcd_server_has_leader"] == 1;

    internal double? this[string metric] => Metrics?[metric];
}
