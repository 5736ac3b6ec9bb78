using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Creates a lease.</summary>
/// <param name="Id">The ID; 0 lets the state machine pick a positive one.</param>
/// <param name="TtlSeconds">The time to live. The APIs enforce any minimum.</param>
public sealed record LeaseGrantCommand(long Id, long TtlSeconds) : KvCommand
{
    internal const byte Tag = 3;

    /// <inheritdoc/>
    public override bool AddsData() => true;

    internal static LeaseGrantCommand Read(ref ByteReader reader) => new(reader.Signed(), reader.Signed());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Signed(Id).Signed(TtlSeconds);

    internal override KvErrorCode Check(in Authorizer caller) => caller.CheckUser();

    internal override bool IsShortLived(KvState state) => TtlSeconds <= Costs.MaxShortTtlSeconds;

    internal override bool UsesLeaseSpace(KvState state)
    {
        var leases = state.Store.Leases;
        return leases.Grantee.Name is { } user
            && state.Store.Quotas.HasApplication(user)
            && leases.GetHolding(leases.Grantee) is var held
            && held.ClientLeases - held.KeyTtls < Costs.FirstLeases;
    }

    internal override KvResult Apply(KvState state)
    {
        if (Id != 0 && state.Store.Leases.Contains(Id))
        {
            return new RefusedResult(KvErrorCode.LeaseExists);
        }

        if (!state.Quota.AdmitsLeases(1) && !UsesLeaseSpace(state))
        {
            return new RefusedResult(KvErrorCode.ShareExceeded);
        }

        var id = Id != 0 ? Id : state.GenerateLeaseId();
        state.Store.Leases.Grant(id, TtlSeconds, state.LogTime);
        return new LeaseGrantResult(id, TtlSeconds);
    }
}

/// <summary>The result of <see cref="LeaseGrantCommand"/>.</summary>
public sealed record LeaseGrantResult(long Id, long TtlSeconds) : KvResult
{
    internal const byte Tag = 3;

    internal static LeaseGrantResult Read(ref ByteReader reader) => new(reader.Signed(), reader.Signed());

    internal override void Write(ByteWriter writer) => WriteHead(writer, Tag).Signed(Id).Signed(TtlSeconds);
}
