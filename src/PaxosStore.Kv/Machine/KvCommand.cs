using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// A command for the replicated log. Each command is one class with all there is to know about it, and one row in
/// <see cref="CommandTable"/>. <see cref="Check"/> and <see cref="Apply"/> depend on the state alone, for all nodes
/// must come to the same result.
/// </summary>
public abstract record KvCommand
{
    /// <summary>
    /// The caller; null for a client that showed no credentials. The state machine checks it when it applies the
    /// command.
    /// </summary>
    public Caller? Caller { get; init; }

    /// <summary>
    /// Roughly how many bytes the command may add to the store. A command that adds none is never refused for lack of
    /// space.
    /// </summary>
    public virtual long AddedBytes() => 0;

    /// <summary>
    /// Whether it puts or deletes bare keys of an API's own space. That API's commands rely on their records, so no
    /// client may send it.
    /// </summary>
    public virtual bool WritesRawRecords() => false;

    /// <summary>
    /// The <see cref="FeatureLevel"/> that the cluster must have reached before the command is proposed.
    /// </summary>
    public virtual int RequiredLevel() => FeatureLevel.Initial;

    /// <summary>
    /// Whether the command keeps clients alive, and so may add its bytes to the reserve of a full store.
    /// </summary>
    internal virtual bool UsesReserve => false;

    /// <summary>
    /// Whether the command may run while <see cref="AlarmKind.Corrupt"/> is up. Only commands that leave keys and
    /// leases as they are may.
    /// </summary>
    internal virtual bool RunsWhenCorrupt => false;

    /// <summary>Writes the tag, then the fields. The table reads the tag, the class reads the fields.</summary>
    internal abstract void Write(ByteWriter writer);

    /// <summary>
    /// Whether the caller may run the command. Unless a command overrides this, only <c>root</c> may.
    /// </summary>
    internal virtual KvErrorCode Check(in Authorisation caller) => caller.CheckAdmin();

    /// <summary>
    /// Why the command may not run: an alarm is up, the caller lacks the permission, or the store is full.
    /// <see cref="KvErrorCode.None"/> if it may.
    /// </summary>
    internal virtual KvErrorCode Refusal(KvState state)
    {
        var refusal = state.Alarms.Check(this);
        if (refusal == KvErrorCode.None)
        {
            refusal = Check(state.Authorise(Caller));
        }

        // The quota comes last, so that a caller without the permission raises no alarm.
        return refusal == KvErrorCode.None && !state.Quota.TryAdmit(this) ? KvErrorCode.NoSpace : refusal;
    }

    /// <summary>Changes the state and returns the reply. A refused command has changed nothing.</summary>
    internal abstract KvResult Apply(KvState state);
}

/// <summary>Reply to a command.</summary>
public abstract record KvResult
{
    /// <summary>The store's revision right after the command (etcd's header).</summary>
    public long Revision { get; init; }

    /// <summary>Ballot round of the log up to the command.</summary>
    public ulong Term { get; init; }

    /// <summary>Returns the reply, or throws if it is a refusal.</summary>
    /// <param name="view">The state on the asking node; it tells the compact revision.</param>
    /// <exception cref="KvException">The state machine refused the command: it did not happen.</exception>
    public KvResult OrThrow(KvView view) =>
        this is not RefusedResult refused
            ? this
            : throw new KvException(
                refused.Code,
                compactRevision: refused.Code == KvErrorCode.Compacted ? view.CompactRevision : 0
            );

    /// <summary>The reply of a command that returns nothing but whether it was refused.</summary>
    internal static KvResult Of(KvErrorCode refusal) =>
        refusal == KvErrorCode.None ? new DoneResult() : new RefusedResult(refusal);

    /// <summary>Writes the tag, revision and term, then the fields.</summary>
    internal abstract void Write(ByteWriter writer);

    private protected ByteWriter WriteHead(ByteWriter writer, byte tag) =>
        writer.Byte(tag).Signed(Revision).Unsigned(Term);
}

/// <summary>The command was applied and returns nothing else.</summary>
public sealed record DoneResult : KvResult
{
    internal const byte Tag = 2;

    internal override void Write(ByteWriter writer) => WriteHead(writer, Tag);
}

/// <summary>The state machine refused the command. It changed nothing.</summary>
public sealed record RefusedResult(KvErrorCode Code) : KvResult
{
    internal const byte Tag = 6;

    internal static RefusedResult Read(ref ByteReader reader) => new(reader.Enum<KvErrorCode>());

    internal override void Write(ByteWriter writer) => WriteHead(writer, Tag).Byte((byte)Code);
}
