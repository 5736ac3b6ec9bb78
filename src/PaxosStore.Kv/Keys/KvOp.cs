using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// A key operation in a <see cref="WriteCommand"/> or a <see cref="TxnOp"/>. Each operation class has an entry in
/// <see cref="OperationTable"/>.
/// </summary>
public abstract record KvOp
{
    /// <summary>Whether the operation is a put, or has one in any branch.</summary>
    internal virtual bool HasPut => false;

    /// <summary>Whether the operation must go through the log.</summary>
    internal virtual bool Writes => true;

    /// <summary>Writes the tag, then the fields.</summary>
    internal abstract void Write(ByteWriter writer);

    /// <summary>
    /// Authorizes the operation. Both branches of a transaction are checked, so that the outcome cannot leak data that
    /// the caller may not read.
    /// </summary>
    internal abstract KvErrorCode Check(in Authorizer caller);

    /// <summary>
    /// Validates the operation against the state before the transaction. Operations must not fail once writing has
    /// begun.
    /// </summary>
    internal virtual KvErrorCode Validate(Transaction transaction) => KvErrorCode.None;

    /// <summary>Executes the operation, which sees the changes of earlier operations in the transaction.</summary>
    internal abstract KvOpResult Run(Transaction transaction);
}

/// <summary>The result of one operation.</summary>
public abstract record KvOpResult
{
    /// <inheritdoc cref="KvResult.RecordCount"/>
    internal virtual int RecordCount => 0;

    /// <inheritdoc cref="KvResult.CopyBytes"/>
    internal virtual long CopyBytes => 0;

    /// <inheritdoc cref="KvResult.Load"/>
    internal abstract KvOpResult Load(ILoadedValues values);

    /// <summary>Writes the operation's tag, then the fields.</summary>
    internal abstract void Write(ByteWriter writer);
}
