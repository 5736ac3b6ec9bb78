using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.History;

/// <summary>Writes or deletes one entry, if it is still as its sender has seen it.</summary>
/// <param name="Name">The key or the path.</param>
/// <param name="SeenRevision">The revision of the entry's last change, or 0 if it must not exist.</param>
/// <param name="Content">The new content, or null to delete the entry.</param>
public sealed record RevertStep(ReadOnlyMemory<byte> Name, long SeenRevision, EntryContent? Content)
{
    /// <summary>Gets the time to live of the new content, or null. A znode takes one only if it is created.</summary>
    public Expiry? Expiry { get; init; }

    /// <summary>Gets the approximate size in bytes.</summary>
    public long Bytes => Name.Length + (Content?.Bytes ?? 0);

    internal static RevertStep Read(ref ByteReader reader) =>
        new(reader.Bytes(), reader.Signed(), reader.Flag() ? EntryContent.Read(ref reader) : null);

    internal void Write(ByteWriter writer)
    {
        writer.Bytes(Name.Span).Signed(SeenRevision).Flag(Content is not null);
        Content?.Write(writer);
    }
}

/// <summary>
/// Makes one part of a <see cref="RevertPlan"/> at one revision, or nothing. It never touches a temporary entry.
/// Fails with <see cref="KvErrorCode.EntryChanged"/> if an entry is not as it was seen, and with
/// <see cref="KvErrorCode.KeyNotFound"/> if a znode has no parent.
/// </summary>
/// <param name="Space">Whether the entries are keys or znodes.</param>
/// <param name="Steps">At most <see cref="MaxSteps"/> entries.</param>
public sealed record RevertCommand(KeySpace Space, ImmutableArray<RevertStep> Steps) : KvCommand
{
    /// <summary>The number of entries that one command may change, which bounds its work.</summary>
    public const int MaxSteps = Costs.MaxRevertSteps;

    internal const byte Tag = 58;

    /// <summary>The tag if a step has an <see cref="Expiry"/>. Those follow the other fields.</summary>
    internal const byte ExpiringTag = 101;

    /// <summary>Gets the identities for znode ACLs. <see cref="AclId.Super"/> needs the role <c>root</c>.</summary>
    public ImmutableArray<AclId> Ids { get; init; } = [];

    internal override QuotaRule QuotaRule =>
        Steps.All(step => step.Content is null) ? QuotaRule.Exempt : QuotaRule.Limited;

    private bool HasExpiry => Steps.Any(step => step.Expiry is not null);

    /// <inheritdoc/>
    public override bool AddsData() => QuotaRule == QuotaRule.Limited;

    /// <inheritdoc/>
    public override int RequiredLevel() => HasExpiry ? FeatureLevel.Third : FeatureLevel.Initial;

    internal static RevertCommand Read(ref ByteReader reader) =>
        new(reader.Enum<KeySpace>(), reader.List(RevertStep.Read)) { Ids = reader.List(AclId.Read) };

    internal static RevertCommand ReadExpiring(ref ByteReader reader)
    {
        var command = Read(ref reader);
        var steps = command.Steps.ToBuilder();
        for (var i = 0; i < steps.Count; i++)
        {
            steps[i] = steps[i] with { Expiry = reader.Flag() ? Expiry.Read(ref reader) : null };
        }

        command = command with { Steps = steps.DrainToImmutable() };
        return command.HasExpiry ? command : throw ByteReader.Malformed("revert has no expiry");
    }

    internal override void Write(ByteWriter writer)
    {
        writer
            .Byte(HasExpiry ? ExpiringTag : Tag)
            .Byte((byte)Space)
            .List(Steps, static (w, step) => step.Write(w))
            .List(Ids, static (w, id) => id.Write(w));
        foreach (var step in HasExpiry ? Steps : [])
        {
            writer.Flag(step.Expiry is not null);
            step.Expiry?.Write(writer);
        }
    }

    /// <summary>
    /// Requires read permission as well as write permission, because the outcome reveals the revision of each key.
    /// </summary>
    internal override KvErrorCode Check(in Authorizer caller)
    {
        var error =
            Space == KeySpace.Catalog ? KvErrorCode.PermissionDenied
            : Ids.Contains(AclId.Super) ? caller.CheckAdmin()
            : caller.CheckUser();
        if (error == KvErrorCode.None && Steps.Length > MaxSteps)
        {
            return KvErrorCode.TooCostly;
        }

        for (var i = 0; Space == KeySpace.User && error == KvErrorCode.None && i < Steps.Length; i++)
        {
            error = caller.Check(Access.ReadWrite, KeyRange.SingleKey(Steps[i].Name));
        }

        return error;
    }

    internal override IEnumerable<ValueComparison> FindValueComparisons(ApiSettings apis) =>
        from step in Steps
        where Space == KeySpace.User
        select new ValueComparison(KeyRange.SingleKey(step.Name), step.Content?.Value ?? default, IsEquality: true);

    internal override KvResult Apply(KvState state) =>
        KvResult.Of(Space == KeySpace.User ? RevertKeys(state) : RevertZnodes(state));

    private KvErrorCode RevertKeys(KvState state)
    {
        var edit = new Edit(state.Store.Reader, state.Budget);
        var leases = PlanLeases(state);
        foreach (var step in Steps)
        {
            var (name, seenRevision, content) = step;
            var key = KeyRange.InternalKey(KeySpace.User, name.Span);
            var present = edit.Find(key);
            if (seenRevision != (present is null ? 0 : edit.Revisions(key).Mod) || present is { Lease: not 0 })
            {
                return KvErrorCode.EntryChanged;
            }

            if (content is null)
            {
                edit.Delete(key);
                continue;
            }

            // The key's time has passed since the plan was made.
            if (step.Expiry?.Deadline <= state.LogTime)
            {
                continue;
            }

            // The lock index counts acquisitions, which a revert does not undo.
            var attributes = KeyAttributes.Of(content.Flags, present?.Attributes?.LockIndex ?? 0);
            var lease = step.Expiry is { } expiry ? leases[expiry].Lease.Id : 0;
            edit.Put(key, new KeyContent(content.Value ?? default, lease, attributes));
        }

        if (leases.Values.Count(planned => planned.NeedsShare) is > 0 and var count && !state.Quota.AdmitsLeases(count))
        {
            return KvErrorCode.ShareExceeded;
        }

        foreach (var (lease, _) in leases.Values)
        {
            state.Store.Leases.Restore(lease);
        }

        edit.Commit(state.Store);
        return KvErrorCode.None;
    }

    /// <summary>
    /// As for a put with a TTL, a quota pays for the lease of one key, and the share of leases for any other.
    /// </summary>
    private OrderedDictionary<Expiry, (KeyLease Lease, bool NeedsShare)> PlanLeases(KvState state)
    {
        var (store, leases) = (state.Store, new OrderedDictionary<Expiry, (KeyLease, bool)>());
        var returning = Steps.Where(step => step.Content is not null && step.Expiry?.Deadline > state.LogTime);
        foreach (var steps in returning.GroupBy(step => step.Expiry!.Value))
        {
            var id = state.GenerateLeaseId(leases.Count);
            var lease = steps.Key.ToLease(id, steps.Count(), store.Leases.Grantee.Hash, state.LogTime);
            var hasQuota = store.Quotas.IndexOf(KeyRange.InternalKey(KeySpace.User, steps.First().Name.Span)) >= 0;
            leases.Add(steps.Key, (lease, !(lease.EndsWithKeys && hasQuota)));
        }

        return leases;
    }

    private KvErrorCode RevertZnodes(KvState state)
    {
        var edit = new ZnodeEdit(state, Caller);
        var paths = new HashSet<string>(StringComparer.Ordinal);
        foreach (var step in Steps)
        {
            var (name, seenRevision, content) = step;
            if (EntryNames.ToPath(name) is not { } path || EntryNames.IsReserved(path) || !paths.Add(path))
            {
                return KvErrorCode.EntryInvalid;
            }

            var present = edit.Find(path);
            var revision = state.Store.Find(ZnodeKeys.Node(path))?.ModRevision ?? 0;
            if (seenRevision != revision || present is { Owner: not 0 } or { TtlMs: > 0 })
            {
                return KvErrorCode.EntryChanged;
            }

            if (step.Expiry is not null && (present is not null || content is null))
            {
                return KvErrorCode.EntryInvalid;
            }

            if (Stage(edit, path, present, content, step.Expiry) is not KvErrorCode.None and var error)
            {
                return error;
            }

            if (step.Expiry is { } expiry)
            {
                edit.ShortenTimer(path, expiry.Deadline);
            }
        }

        edit.Commit();
        return KvErrorCode.None;
    }

    /// <summary>Runs ZooKeeper's own operations, so their rules, ACLs, quotas and events apply.</summary>
    private KvErrorCode Stage(ZnodeEdit edit, string path, Znode? present, EntryContent? content, Expiry? expiry)
    {
        var write = new ZnodeWriteCommand(default, Ids, [], EnforcesQuota: !Ids.Contains(AclId.Super));

        // GetOps decodes the znode's current ACL, which can be long, so count that against the work limit.
        edit.ChargeEntries(present);
        foreach (var op in GetOps(path, present, content, expiry))
        {
            var error = edit.IsTooCostly ? KvErrorCode.TooCostly : ToCode(op.Run(edit, write).Error);
            if (error != KvErrorCode.None)
            {
                return error;
            }
        }

        if (content is not null && edit.Find(path) is { } znode && content.NextSequence > znode.Children.Created)
        {
            if (present is not null && !edit.Allows(present, Ids, ZnodeRights.Admin))
            {
                return KvErrorCode.PermissionDenied;
            }

            edit.CountChildren(path, content.NextSequence - znode.Children.Created, added: 0);
        }

        return KvErrorCode.None;
    }

    private static IEnumerable<ZnodeOp> GetOps(string path, Znode? present, EntryContent? content, Expiry? expiry)
    {
        if (content is null)
        {
            yield return new ZnodeDelete(path);
            yield break;
        }

        if (present is null)
        {
            var mode = content.IsContainer ? CreateMode.Container : CreateMode.Persistent;
            yield return expiry is { Ttl: var ttl }
                ? new ZnodeCreate(path, content.Value, content.Acl, CreateMode.Ttl, (long)ttl.TotalMilliseconds)
                : new ZnodeCreate(path, content.Value, content.Acl, mode);
            yield break;
        }

        if (!content.HasValue(present.Data))
        {
            yield return new ZnodeSetData(path, content.Value);
        }

        if (!content.HasAcl(present.Acl.Unpack()))
        {
            yield return new ZnodeSetAcl(path, content.Acl);
        }
    }

    private static KvErrorCode ToCode(ZnodeError error) =>
        error switch
        {
            ZnodeError.None => KvErrorCode.None,
            ZnodeError.NoAuth or ZnodeError.QuotaExceeded => KvErrorCode.PermissionDenied,
            ZnodeError.NoNode or ZnodeError.NoChildrenForEphemerals => KvErrorCode.KeyNotFound,
            ZnodeError.NotEmpty => KvErrorCode.EntryChanged,
            _ => KvErrorCode.EntryInvalid,
        };
}
