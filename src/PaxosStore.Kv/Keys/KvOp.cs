using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// An operation on keys, alone in a <see cref="WriteCommand"/> or among others in a <see cref="TxnOp"/>. Like a
/// command, each operation is one class with one row in <see cref="OperationTable"/>.
/// </summary>
public abstract record KvOp
{
    /// <summary>Roughly how many bytes the operation may add to the store.</summary>
    public virtual long AddedBytes() => 0;

    /// <summary>Whether the operation must go through the log.</summary>
    internal virtual bool Writes => true;

    /// <summary>Writes the tag, then the fields.</summary>
    internal abstract void Write(ByteWriter writer);

    /// <summary>
    /// Whether the caller may do all that the operation does or would do. Branches that will not run are checked too,
    /// so that the answer never depends on what the caller may not see.
    /// </summary>
    internal abstract KvErrorCode Check(in Authorisation caller);

    /// <summary>
    /// Why the state before the transaction refuses the operation. Asked before anything is written: after that,
    /// nothing can fail.
    /// </summary>
    internal virtual KvErrorCode Refusal(Transaction transaction) => KvErrorCode.None;

    /// <summary>Reads and changes the state as the operations before this one have left it.</summary>
    internal abstract KvOpResult Run(Transaction transaction);
}

/// <summary>Reply to one operation.</summary>
public abstract record KvOpResult
{
    /// <summary>Writes the operation's tag, then the fields.</summary>
    internal abstract void Write(ByteWriter writer);
}
