using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>
/// Opens a ZooKeeper session, or moves an existing session to a new connection. Fails with
/// <see cref="KvErrorCode.SessionNotFound"/> if the session has ended or the secret is wrong. It may use the quota
/// reserve, because a client must connect before it can delete data. Fails with <see cref="KvErrorCode.NoSpace"/> if
/// sessions take an eighth of the quota.
/// </summary>
/// <param name="Id">The session to resume; 0 opens a new one.</param>
/// <param name="Secret">The hash of the session's password.</param>
/// <param name="LifetimeMs">How long the session lasts unless it is renewed.</param>
public sealed record ZnodeConnectCommand(long Id, ReadOnlyMemory<byte> Secret, int LifetimeMs) : KvCommand
{
    internal const byte Tag = 25;

    private const int SessionBytes = 256;

    internal override QuotaRule QuotaRule => QuotaRule.Reserve;

    internal static ZnodeConnectCommand Read(ref ByteReader reader) =>
        new(reader.Signed(), reader.Bytes(), reader.Int());

    internal override void Write(ByteWriter writer) =>
        writer.Byte(Tag).Signed(Id).Bytes(Secret.Span).Signed(LifetimeMs);

    internal override KvResult Apply(KvState state)
    {
        var store = state.Store;
        if (Id != 0 && store.Find(ZnodeKeys.Session(Id))?.Value.SequenceEqual(Secret) != true)
        {
            return new RefusedResult(KvErrorCode.SessionNotFound);
        }

        if (Id == 0 && !HasRoomForSession(state))
        {
            return new RefusedResult(KvErrorCode.NoSpace);
        }

        var id = Id != 0 ? Id : state.GenerateLeaseId();
        ZnodeRenewCommand.Renew(state, id, LifetimeMs);
        store.Begin();
        store.Put(ZnodeKeys.Session(id), Secret, id, null);
        store.Commit();
        return new ZnodeConnectResult(new ZnodeSession(id, store.Revision));
    }

    private static bool HasRoomForSession(KvState state)
    {
        var sessions = state.Store.Reader.CountUnder(ZnodeKeys.Of(ZnodeKeys.Sessions, ""));
        return sessions * (SessionBytes + Quota.LeaseBytes) < state.Quota.MaxSessionBytes;
    }
}

/// <summary>The result of <see cref="ZnodeConnectCommand"/>.</summary>
public sealed record ZnodeConnectResult(ZnodeSession Session) : KvResult
{
    internal const byte Tag = 10;

    internal static ZnodeConnectResult Read(ref ByteReader reader) => new(ZnodeSession.Read(ref reader));

    internal override void Write(ByteWriter writer) => Session.Write(WriteHead(writer, Tag));
}

/// <summary>
/// Extends a session to <paramref name="LifetimeMs"/> from now. Fails with <see cref="KvErrorCode.SessionNotFound"/> if
/// it has ended or moved.
/// </summary>
public sealed record ZnodeRenewCommand(ZnodeSession Session, int LifetimeMs) : KvCommand
{
    internal const byte Tag = 26;

    internal override bool RunsWhenCorrupt => true;

    internal static ZnodeRenewCommand Read(ref ByteReader reader) => new(ZnodeSession.Read(ref reader), reader.Int());

    internal static void Renew(KvState state, long id, int lifetimeMs) =>
        state.Store.Leases.Set(
            id,
            state.LogTime + TimeSpan.FromMilliseconds(Math.Max(1, lifetimeMs)),
            state.LogTime,
            LeaseEnding.Znodes
        );

    internal override void Write(ByteWriter writer) => Session.Write(writer.Byte(Tag)).Signed(LifetimeMs);

    internal override KvResult Apply(KvState state)
    {
        if (!Session.IsHeld(state))
        {
            return new RefusedResult(KvErrorCode.SessionNotFound);
        }

        Renew(state, Session.Id, LifetimeMs);
        return new DoneResult();
    }
}

/// <summary>
/// Ends a session and deletes its ephemeral znodes. Fails with <see cref="KvErrorCode.SessionNotFound"/> if the session
/// has ended or moved to another connection.
/// </summary>
public sealed record ZnodeCloseCommand(ZnodeSession Session) : KvCommand
{
    internal const byte Tag = 27;

    internal override QuotaRule QuotaRule => QuotaRule.Exempt;

    internal static ZnodeCloseCommand Read(ref ByteReader reader) => new(ZnodeSession.Read(ref reader));

    internal override void Write(ByteWriter writer) => Session.Write(writer.Byte(Tag));

    internal override KvResult Apply(KvState state)
    {
        if (!Session.IsHeld(state))
        {
            return new RefusedResult(KvErrorCode.SessionNotFound);
        }

        state.EndLease(Session.Id);
        return new DoneResult();
    }
}
