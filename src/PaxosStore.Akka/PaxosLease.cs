using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Coordination;
using PaxosStore.AkkaNet.Sessions;

namespace PaxosStore.AkkaNet;

/// <summary>
/// A lease for singletons and shards: a key that hangs on the node's session. A node that cannot renew its session
/// gives up all its leases, and stops their actors, before the store expires them.
/// <see cref="Acquire()"/> and <see cref="Release"/> take effect in call order.
/// </summary>
/// <remarks>
/// A node renews its session after a quarter of the session's time, so 1,000 shards cost one renewal. It gives up its
/// leases if 85% of that time passes without one. The first key of a session names the node, such as
/// <c>akka/clusters/shop/sessions/10.0.0.1:4053#1738291</c>.
/// </remarks>
public sealed class PaxosLease : Lease
{
    /// <summary>The value for <c>use-lease</c>.</summary>
    public const string ConfigPath = "akka.coordination.lease.paxos-store";

    private readonly ExtendedActorSystem _system;

    // Akka keeps one instance for each name, and the shards of two regions can have the same name.
    private readonly ConcurrentDictionary<ActorPath, LeaseContender> _contenders = new();
    private volatile LeaseContender _latest;

    /// <summary>Akka's <see cref="LeaseProvider"/> calls this constructor.</summary>
    public PaxosLease(LeaseSettings settings, ExtendedActorSystem system)
        : base(settings)
    {
        _system = system;
        _latest = new LeaseContender(settings, system);
    }

    /// <summary>The latest acquisition, which may have ended; null before the first.</summary>
    public LeaseClaim? Claim => _latest.Claim;

    /// <summary>
    /// Returns the claim of the singleton or shard in which an actor runs. The lease is not released until that actor
    /// has stopped.
    /// </summary>
    /// <exception cref="InvalidOperationException">No such lease protects the actor.</exception>
    public static LeaseClaim Of(IActorContext context) =>
        PaxosStoreExtension.Get(context.System).Work.ClaimOf(context.Self.Path)
        ?? throw new InvalidOperationException(
            $"No lease protects {context.Self.Path}. Set use-lease of its singleton or shard region to {ConfigPath}."
        );

    /// <inheritdoc/>
    public override bool CheckLease() => _latest.IsHeld;

    /// <inheritdoc/>
    public override Task<bool> Acquire() => Acquire(leaseLostCallback: null);

    /// <summary>Tries to acquire the lease. Returns false if another holder has it.</summary>
    /// <param name="leaseLostCallback">Runs once if the lease is lost. It replaces an earlier callback.</param>
    /// <exception cref="LeaseException">The store refused, or did not answer in time.</exception>
    public override Task<bool> Acquire(Action<Exception>? leaseLostCallback) =>
        FindContender().Acquire(leaseLostCallback);

    /// <summary>
    /// Releases the lease. Returns true when this instance is guaranteed not to hold it. The lease of a shard, and one
    /// that is lost, do not wait for the store.
    /// </summary>
    /// <exception cref="LeaseException">The store did not confirm the release in time, which goes on.</exception>
    public override Task<bool> Release() => FindContender().Release();

    // Akka's singleton managers and shards call the lease from their handlers, so the current actor is the holder.
    private LeaseContender FindContender()
    {
        if (LeaseHolder.FindCurrent(Settings.LeaseName) is not { } caller)
        {
            return _latest;
        }

        var contender = _contenders.GetOrAdd(caller.Path, _ => new LeaseContender(Settings, _system));
        contender.Holder = caller;
        return _latest = contender;
    }
}
