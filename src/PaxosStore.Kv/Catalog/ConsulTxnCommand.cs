using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Catalog;

/// <summary>
/// Operations of Consul's API on keys, locks included: all of them or none, at one revision. Each sees what those
/// before it have changed; all are tried, so that the client hears of everything that fails.
/// </summary>
public sealed record ConsulTxnCommand(ImmutableArray<ConsulKvOp> Ops) : KvCommand
{
    internal const byte Tag = 22;

    /// <inheritdoc/>
    public override long AddedBytes() => Ops.Sum(op => op.AddedBytes());

    internal static ConsulTxnCommand Read(ref ByteReader reader) => new(reader.List(ConsulKvOp.Read));

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).List(Ops, static (w, op) => op.Write(w));

    /// <summary>Each operation is judged by itself: reads leave out what the caller may not see.</summary>
    internal override KvErrorCode Check(in Authorisation caller) => caller.CheckUser();

    internal override KvResult Apply(KvState state)
    {
        var result = CatalogTxnCommand.Run(state, Caller, Ops);
        if (result is not CatalogTxnResult txn)
        {
            return result;
        }

        return new ConsulTxnResult([.. txn.Entries.Cast<ConsulEntry>()], txn.Failures);
    }
}

/// <summary>Reply to <see cref="ConsulTxnCommand"/>: what was asked for, or all that failed.</summary>
public sealed record ConsulTxnResult(ImmutableArray<ConsulEntry> Entries, ImmutableArray<ConsulFailure> Failures)
    : KvResult
{
    internal const byte Tag = 9;

    internal static ConsulTxnResult Read(ref ByteReader reader) =>
        new(reader.List(ConsulEntry.Read), reader.List(ConsulFailure.Read));

    internal override void Write(ByteWriter writer) =>
        WriteHead(writer, Tag)
            .List(Entries, static (w, entry) => entry.Write(w))
            .List(Failures, static (w, failure) => failure.Write(w));
}

/// <summary>A key as Consul's API shows it.</summary>
/// <param name="Key">The key.</param>
/// <param name="Value">Its value; null where the operation does not return it.</param>
/// <param name="Flags">The client's number.</param>
/// <param name="LockIndex">How often a lock was taken on it.</param>
/// <param name="Session">The session that holds the lock, or 0.</param>
/// <param name="CreateRevision">Revision of its creation.</param>
/// <param name="ModRevision">Revision of its last change.</param>
public sealed record ConsulEntry(
    ReadOnlyMemory<byte> Key,
    ReadOnlyMemory<byte>? Value,
    ulong Flags,
    long LockIndex,
    long Session,
    long CreateRevision,
    long ModRevision
) : TxnEntry
{
    internal static ConsulEntry Read(ref ByteReader reader) =>
        new(
            reader.Bytes(),
            reader.Flag() ? reader.Bytes() : (ReadOnlyMemory<byte>?)null,
            reader.Unsigned(),
            reader.Signed(),
            reader.Signed(),
            reader.Signed(),
            reader.Signed()
        );

    internal override void Write(ByteWriter writer)
    {
        writer.Bytes(Key.Span).Flag(Value is not null);
        if (Value is { } value)
        {
            writer.Bytes(value.Span);
        }

        writer.Unsigned(Flags).Signed(LockIndex).Signed(Session).Signed(CreateRevision).Signed(ModRevision);
    }
}

/// <summary>Why an operation of a transaction failed.</summary>
public enum ConsulError : byte
{
    /// <summary>The caller may not do it.</summary>
    PermissionDenied = 0,

    /// <summary>The key is not there.</summary>
    KeyMissing = 1,

    /// <summary>The key is there.</summary>
    KeyExists = 2,

    /// <summary>The key has changed since the revision that was given.</summary>
    StaleIndex = 3,

    /// <summary>Another session holds the lock than the one that was given.</summary>
    OtherSession = 4,

    /// <summary>A session holds the lock, or it is withheld after one has ended.</summary>
    LockHeld = 5,

    /// <summary>The session does not hold the lock.</summary>
    NotHolder = 6,

    /// <summary>There is no such session.</summary>
    InvalidSession = 7,

    /// <summary>The node of a service or check is not there.</summary>
    NodeMissing = 8,

    /// <summary>The service of a check is not there.</summary>
    ServiceMissing = 9,
}

/// <summary>A failed operation.</summary>
/// <param name="Op">Its place in the transaction.</param>
/// <param name="Error">Why.</param>
/// <param name="Found">
/// What was found instead: the revision of the last change, or the session that holds the lock.
/// </param>
public readonly record struct ConsulFailure(long Op, ConsulError Error, long Found)
{
    internal static ConsulFailure Read(ref ByteReader reader) =>
        new(reader.Signed(), reader.Enum<ConsulError>(), reader.Signed());

    internal void Write(ByteWriter writer) => writer.Signed(Op).Byte((byte)Error).Signed(Found);
}
