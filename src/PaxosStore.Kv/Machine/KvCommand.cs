using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// A command in the replicated log. Each command class defines its encoding, authorization and effect, and has an entry
/// in <see cref="CommandTable"/>. <see cref="Check"/> and <see cref="Apply"/> must be deterministic, so that all
/// members get the same result.
/// </summary>
public abstract record KvCommand
{
    /// <summary>
    /// Gets the caller, or null for an unauthenticated client. It is authorized when the command is applied.
    /// </summary>
    public Caller? Caller { get; init; }

    /// <summary>
    /// Gets the client that sent the command, or null. The author of the command's revisions is this client under the
    /// name of <see cref="Caller"/>. Only the outermost command of a log entry has one.
    /// </summary>
    public Author? Origin { get; init; }

    /// <summary>
    /// Returns whether the command writes directly to an API's private key space. Clients must not send such commands,
    /// because they could corrupt that API's records.
    /// </summary>
    public virtual bool WritesRawRecords() => false;

    /// <summary>
    /// The <see cref="FeatureLevel"/> that the cluster must have reached before the command is proposed.
    /// </summary>
    public virtual int RequiredLevel() => FeatureLevel.Initial;

    /// <summary>
    /// Returns whether the command may store a client's data. Such a command is refused while the disks are full.
    /// </summary>
    public virtual bool AddsData() => false;

    /// <summary>
    /// Returns whether the command keeps a lease, a session or a check alive. Renewals have their own share of every
    /// queue and budget, so that no other work can make them late.
    /// </summary>
    public virtual bool IsRenewal() => false;

    /// <summary>Returns whether a client without a user sent the command.</summary>
    public bool IsAnonymous() =>
        Caller is not { } caller || caller.IsAnonymous || (caller.IsMember && Origin is not null);

    /// <summary>
    /// Returns the name by which fair queues and tables count the caller: its user, or else its address.
    /// </summary>
    public string GetCallerName() =>
        !IsAnonymous() ? Caller!.Value.GetNameAt(Origin?.Address ?? "")
        : Origin is { Sender.Length: > 0 } origin ? origin.Sender
        : "unknown";

    /// <summary>Gets how the quota treats the bytes that the command writes. The default is always safe.</summary>
    internal virtual QuotaRule QuotaRule => QuotaRule.Limited;

    /// <summary>
    /// Returns whether a command that has just run may stay although the store is beyond its reserve, for example after
    /// its quota was lowered. Something else must bound the sum of such writes.
    /// </summary>
    internal virtual bool PassesFullReserve(KvState state) => false;

    /// <summary>
    /// Gets whether the command may run while the <see cref="AlarmKind.Corrupt"/> alarm is active. Such a command must
    /// not change keys or leases.
    /// </summary>
    internal virtual bool RunsWhenCorrupt => false;

    /// <summary>
    /// Gets whether the command may run while the store is suspended; see <see cref="MigrationPhase"/>.
    /// </summary>
    internal virtual bool RunsWhenSuspended => RunsWhenCorrupt;

    /// <summary>
    /// Writes the tag and the fields. When decoding, the command table reads the tag and the class reads the fields.
    /// </summary>
    internal abstract void Write(ByteWriter writer);

    /// <summary>
    /// Enumerates the comparisons of user keys' values that the command may make, always in the same order. A command
    /// that leaves one out makes every member wait for its disk.
    /// </summary>
    internal virtual IEnumerable<ValueComparison> FindValueComparisons(ApiSettings apis) => [];

    /// <summary>Returns whether all that the command has just created ends with a short lease or a session.</summary>
    internal virtual bool IsShortLived(KvState state) =>
        state.Store.FindCreated().All(key => state.Store.Leases.IsShort(key.Lease));

    /// <summary>
    /// Returns whether the command would open one of the first leases or sessions of an application with a quota, or
    /// is a precondition of that.
    /// </summary>
    internal virtual bool UsesLeaseSpace(KvState state) => false;

    /// <summary>Authorizes the caller. By default, the <c>root</c> role is required.</summary>
    internal virtual KvErrorCode Check(in Authorizer caller) => caller.CheckAdmin();

    /// <summary>
    /// Authorizes the caller against a view, before the command is proposed. It may read the records that the command
    /// refers to, and it denies only a command that would be denied if it were applied to that view.
    /// </summary>
    internal virtual KvErrorCode Check(in Authorizer caller, KvView view) => Check(caller);

    /// <summary>
    /// Checks the store's state and the permissions. Returns <see cref="KvErrorCode.None"/> if the command may run.
    /// </summary>
    internal virtual KvErrorCode Validate(KvState state)
    {
        if (state.Cluster.IsSuspended && !RunsWhenSuspended)
        {
            return KvErrorCode.Suspended;
        }

        return !RunsWhenCorrupt && state.Alarms.IsActive(AlarmKind.Corrupt)
            ? KvErrorCode.Corrupt
            : Check(state.AuthorizerFor(Caller));
    }

    /// <summary>
    /// Applies the command and returns its result. A rejected command must leave the state unchanged.
    /// </summary>
    internal abstract KvResult Apply(KvState state);
}

/// <summary>The result of a command.</summary>
public abstract record KvResult : ILoadable<KvResult>
{
    /// <summary>The store's revision right after the command (etcd's header).</summary>
    public long Revision { get; init; }

    /// <summary>The highest ballot round in the log up to this command.</summary>
    public ulong Term { get; init; }

    /// <summary>The number of stored records in the result. A small command can return many.</summary>
    public virtual int RecordCount => 0;

    /// <summary>The most memory that the records of its reads have copied from packed keys, in bytes.</summary>
    public virtual long CopyBytes => 0;

    /// <summary>Returns this result, or throws if the command was rejected.</summary>
    /// <param name="view">The local state, which supplies the compact revision for the exception.</param>
    /// <exception cref="KvException">The command was rejected and had no effect.</exception>
    public KvResult OrThrow(KvView view) =>
        this is not RefusedResult refused
            ? this
            : throw new KvException(
                refused.Code,
                compactRevision: refused.Code == KvErrorCode.Compacted ? view.CompactRevision : 0
            );

    /// <summary>Returns whether the result refers to a large value.</summary>
    public bool NeedsLoading() => RecordCount > 0 && FindLargeValues().Count > 0;

    /// <summary>
    /// Returns an equal result that is all in memory. The state machine only refers to large values, so no member but
    /// the client's reads them, and a slow disk delays no other command.
    /// </summary>
    public virtual KvResult Load(ILoadedValues values) => this;

    /// <inheritdoc/>
    public void FindLargeValues(ref List<LargeValue>? found) => (found ??= []).AddRange(FindLargeValues());

    /// <summary>Converts an error code to a result without data.</summary>
    internal static KvResult Of(KvErrorCode error) =>
        error == KvErrorCode.None ? new DoneResult() : new RefusedResult(error);

    /// <summary>Writes the tag, revision and term, then the fields.</summary>
    internal abstract void Write(ByteWriter writer);

    /// <summary>Returns the memory of the result: its encoding, and an object for each item of a list.</summary>
    /// <param name="counter">A writer that only counts, to use again; or null.</param>
    internal long Measure(ByteWriter? counter = null)
    {
        counter ??= new ByteWriter(16, onlyCounts: true);
        var (bytes, items) = (counter.Count, counter.Items);
        Write(counter);
        return counter.Count - bytes + ((counter.Items - items) * Costs.ResultItemBytes);
    }

    /// <summary>Returns the large values that the result refers to.</summary>
    internal List<LargeValue> FindLargeValues()
    {
        var values = new List<LargeValue>();
        if (RecordCount > 0)
        {
            Write(new ByteWriter(16, onlyCounts: true) { LargeValues = values });
        }

        return values;
    }

    private protected ByteWriter WriteHead(ByteWriter writer, byte tag) =>
        writer.Byte(tag).Signed(Revision).Unsigned(Term);
}

/// <summary>The command was applied and returns nothing else.</summary>
public sealed record DoneResult : KvResult
{
    internal const byte Tag = 2;

    internal override void Write(ByteWriter writer) => WriteHead(writer, Tag);
}

/// <summary>The state machine rejected the command. It changed nothing.</summary>
public sealed record RefusedResult(KvErrorCode Code) : KvResult
{
    internal const byte Tag = 6;

    internal static RefusedResult Read(ref ByteReader reader) => new(reader.Enum<KvErrorCode>());

    internal override void Write(ByteWriter writer) => WriteHead(writer, Tag).Byte((byte)Code);
}
