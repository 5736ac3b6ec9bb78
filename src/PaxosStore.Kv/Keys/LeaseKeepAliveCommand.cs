using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Renews leases. The reply has one TTL for each lease, 0 for one that does not exist.</summary>
public sealed record LeaseKeepAliveCommand(ImmutableArray<long> Ids) : KvCommand
{
    internal const byte Tag = 5;

    /// <summary>Renewals are harmless, because leases do not expire while the alarm is active.</summary>
    internal override bool RunsWhenCorrupt => true;

    /// <summary>
    /// During a migration, the old store may still resume service. It would know nothing of a renewal here, and would
    /// expire a lease that its holder believes to be renewed.
    /// </summary>
    internal override bool RunsWhenSuspended => false;

    /// <inheritdoc/>
    public override bool IsRenewal() => true;

    internal static LeaseKeepAliveCommand Read(ref ByteReader reader) => new(reader.Numbers());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Numbers(Ids);

    /// <summary>Requires only a valid user. Permissions are checked per lease when the command is applied.</summary>
    internal override KvErrorCode Check(in Authorizer caller) => caller.CheckUser();

    internal override KvResult Apply(KvState state)
    {
        var caller = state.AuthorizerFor(Caller);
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
/// The result of <see cref="LeaseKeepAliveCommand"/>: for each ID the granted TTL in seconds, 0 if the lease does not
/// exist, <see cref="Denied"/> if the caller may not renew it.
/// </summary>
public sealed record LeaseKeepAliveResult(ImmutableArray<long> TtlSeconds) : KvResult
{
    /// <summary>The TTL value for a lease that was not renewed because the caller may not write all its keys.</summary>
    public const long Denied = -1;

    internal const byte Tag = 5;

    internal static LeaseKeepAliveResult Read(ref ByteReader reader) => new(reader.Numbers());

    internal override void Write(ByteWriter writer) => WriteHead(writer, Tag).Numbers(TtlSeconds);
}
