using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Renews key leases. The reply has one TTL for each lease, 0 for one that does not exist.</summary>
public sealed record LeaseKeepAliveCommand(ImmutableArray<long> Ids) : KvCommand
{
    internal const byte Tag = 5;

    /// <summary>While the alarm is up no lease ends, renewed or not.</summary>
    internal override bool RunsWhenCorrupt => true;

    internal static LeaseKeepAliveCommand Read(ref ByteReader reader) => new(reader.Numbers());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Numbers(Ids);

    /// <summary>Any user may ask. The permission for each lease is checked when it is renewed.</summary>
    internal override KvErrorCode Check(in Authorisation caller) => caller.CheckUser();

    internal override KvResult Apply(KvState state)
    {
        var caller = state.Authorise(Caller);
        var ttls = ImmutableArray.CreateBuilder<long>(Ids.Length);
        foreach (var id in Ids)
        {
            var allowed = caller.CheckLease(id, Access.Write) == KvErrorCode.None;
            ttls.Add(allowed ? state.Store.Leases.KeepAlive(id, state.LogTime) : LeaseKeepAliveResult.Denied);
        }

        return new LeaseKeepAliveResult(ttls.MoveToImmutable());
    }
}

/// <summary>
/// Reply to <see cref="LeaseKeepAliveCommand"/>: for each id the granted TTL in seconds, 0 if the lease does not exist,
/// <see cref="Denied"/> if the caller may not renew it.
/// </summary>
public sealed record LeaseKeepAliveResult(ImmutableArray<long> TtlSeconds) : KvResult
{
    /// <summary>In place of a TTL: the caller may not write all keys of the lease, so it was not renewed.</summary>
    public const long Denied = -1;

    internal const byte Tag = 5;

    internal static LeaseKeepAliveResult Read(ref ByteReader reader) => new(reader.Numbers());

    internal override void Write(ByteWriter writer) => WriteHead(writer, Tag).Numbers(TtlSeconds);
}
