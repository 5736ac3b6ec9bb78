using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Revokes a client lease and deletes its keys in one revision.</summary>
public sealed record LeaseRevokeCommand(long Id) : KvCommand
{
    internal const byte Tag = 4;

    internal static LeaseRevokeCommand Read(ref ByteReader reader) => new(reader.Signed());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Signed(Id);

    internal override KvErrorCode Check(in Authorizer caller) => caller.CheckLease(Id, Access.Write);

    internal override KvResult Apply(KvState state) =>
        state.Store.Leases.IsClientLease(Id) && state.Store.Revoke(Id) is { } deleted
            ? new LeaseRevokeResult(deleted)
            : new RefusedResult(KvErrorCode.LeaseNotFound);
}

/// <summary>The result of <see cref="LeaseRevokeCommand"/>: the number of deleted keys.</summary>
public sealed record LeaseRevokeResult(long DeletedKeys) : KvResult
{
    internal const byte Tag = 4;

    internal static LeaseRevokeResult Read(ref ByteReader reader) => new(reader.Signed());

    internal override void Write(ByteWriter writer) => WriteHead(writer, Tag).Signed(DeletedKeys);
}
