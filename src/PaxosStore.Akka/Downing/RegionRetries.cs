using Akka.Actor;
using PaxosStore.AkkaNet.Sessions;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>
/// Makes this node's shard regions repeat their requests during a takeover. A coordinator ignores requests while it
/// starts or clears the dead node's shards, and a region would ask again only after two seconds. A shorter
/// <c>retry-interval</c> would do the same, but it also makes each region warn several times a second at every start.
/// </summary>
internal sealed class RegionRetries(LeasedWork work)
{
    /// <summary>
    /// The message of that interval's timer, or null in an application without Akka.Cluster.Sharding.
    /// </summary>
    public static readonly object? Message = Type.GetType(
            "Akka.Cluster.Sharding.ShardRegion+Retry, Akka.Cluster.Sharding"
        )
        ?.GetField("Instance")
        ?.GetValue(null);

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(3);

    private TimeSpan _until;

    public void Start(TimeSpan now) => _until = now + Duration;

    public void SendIfDue(TimeSpan now)
    {
        foreach (var region in now < _until && Message is not null ? work.Regions : [])
        {
            region.Tell(Message, ActorRefs.NoSender);
        }
    }
}
