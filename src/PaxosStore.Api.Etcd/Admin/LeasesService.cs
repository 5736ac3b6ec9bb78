using System.Collections.Immutable;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>Lists leases by their owner, and frees those that a client has leaked. See <c>leases.proto</c>.</summary>
internal sealed class LeasesService(IKvStore store) : Leases.LeasesBase
{
    private const int MaxHolders = 10;
    private const int MaxRevokedAtOnce = 1_024;

    /// <inheritdoc/>
    public override async Task<LeaseList> List(LeaseListRequest request, ServerCallContext context)
    {
        var (seen, leases) = await FindAsync(request.HasOwner ? request.Owner : null, context);
        var holders = leases
            .Where(lease => !request.HasId || lease.Id == request.Id)
            .GroupBy(lease => lease.Owner)
            .OrderByDescending(owned => owned.Count())
            .ToList();
        return new LeaseList
        {
            Leases = { holders.SelectMany(owned => owned).Take(request.Limit).Select(lease => ToWire(lease, seen)) },
            Holders = { holders.Take(MaxHolders).Select(ToWire) },
            Count = holders.Sum(owned => owned.Count()),
            Unused = holders.Sum(owned => owned.Count(IsUnused)),
        };
    }

    /// <inheritdoc/>
    public override async Task<RevokeUnusedReply> RevokeUnused(RevokeUnusedRequest request, ServerCallContext context)
    {
        var ids = await FindUnusedAsync(request.HasOwner ? request.Owner : null, context);
        if (!ids.IsEmpty)
        {
            await context.Store().ExecuteAsync(new LeaseRevokeUnusedCommand(ids), context.CancellationToken);
        }

        var after = store.View;
        var revoked = ids.Count(id => after.Lease(id, withKeys: false) is null);
        return new RevokeUnusedReply { Revoked = revoked, More = revoked > 0 && ids.Length == MaxRevokedAtOnce };
    }

    private static bool IsUnused(OwnedLease lease) => lease.KeyCount == 0;

    private static WireHolder ToWire(IGrouping<string, OwnedLease> owned) =>
        new()
        {
            Owner = owned.Key,
            Count = owned.Count(),
            Unused = owned.Count(IsUnused),
        };

    /// <summary>Returns only the IDs, so that no view stays in memory while the command waits.</summary>
    private static async Task<ImmutableArray<long>> FindUnusedAsync(string? owner, ServerCallContext context)
    {
        var (_, leases) = await FindAsync(owner, context);
        return [.. leases.Where(IsUnused).Take(MaxRevokedAtOnce).Select(lease => lease.Id)];
    }

    private static async Task<(CallerView, IEnumerable<OwnedLease>)> FindAsync(string? owner, ServerCallContext context)
    {
        var seen = await context.Store().ReadAsync(ReadConsistency.Linearizable, context.CancellationToken);
        Authenticator.ThrowIfError(seen.View.Auth.CheckUser(seen.Caller));
        if (owner is not null && owner != seen.Caller?.User)
        {
            Authenticator.ThrowIfError(seen.View.Auth.CheckAdmin(seen.Caller));
        }

        var leases = LeaseOwners.List(seen.View, seen.Caller, context.Store().Monitor.SignIns.ListAddresses());
        return (seen, leases.Where(lease => owner is null || lease.Owner == owner));
    }

    private WireLease ToWire(OwnedLease owned, CallerView seen)
    {
        var mayRead = seen.View.CheckLease(seen.Caller, owned.Id, Access.Read) == KvErrorCode.None;
        var lease = seen.View.Lease(owned.Id, store.LogTimeEstimate, withKeys: mayRead)!;
        return new WireLease
        {
            Id = owned.Id,
            Owner = owned.Owner,
            TtlSeconds = lease.GrantedTtlSeconds,
            RemainingSeconds = lease.RemainingSeconds,
            KeyCount = owned.KeyCount,
            Keys = { lease.Keys.Select(UnsafeByteOperations.UnsafeWrap) },
        };
    }
}
