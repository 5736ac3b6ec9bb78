using PaxosStore.Consensus;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Space;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Applies the writes of all APIs to two members, while an operator changes quotas, reverts and restores. One member
/// keeps running, and the other often loads a snapshot. The run has no network, because usage depends only on the log.
/// </summary>
internal sealed class QuotaRun(ulong seed, Trace trace) : IRun
{
    private const int StepCount = 300;

    private static readonly StepKind[] Kinds =
    [
        StepKind.Put,
        StepKind.Put,
        StepKind.PutLeased,
        StepKind.Delete,
        StepKind.DeleteRange,
        StepKind.Txn,
        StepKind.Txn,
        StepKind.Compact,
        StepKind.Grant,
        StepKind.Revoke,
        StepKind.Sequence,
        StepKind.ConsulTxn,
        StepKind.Register,
        StepKind.BeginSession,
        StepKind.ZnodeWrite,
        StepKind.ZnodeWrite,
        StepKind.ZnodeMulti,
        StepKind.ZnodeSequence,
    ];

    private readonly SplitMix _random = new(Plan.Mix(seed, 140));
    private readonly KvStateMachine _steady = KvMemberState.CreateMachine();
    private readonly KvStateMachine _restarting = KvMemberState.CreateMachine();
    private KvView? _backup;

    public Counters Counters { get; } = new() { Seeds = 1 };

    public long Now { get; private set; }

    private KvView View => _steady.View;

    public void Run()
    {
        Apply(new OpenClientSessionCommand());
        for (var id = 1; id <= StepCount; id++)
        {
            // Leases expire in a batch of their own, so that the next batch shows the effect of its command alone.
            Now += _random.Below(100) == 0 ? 61_000_000 : _random.Below(60_000);
            Apply(command: null);
            TakeStep(id);
        }
    }

    public static KvStateMachine Reload(KvView view)
    {
        using var reader = new KvSnapshotReader();
        foreach (var chunk in KvSnapshot.Write(view, chunkBytes: 4_096))
        {
            reader.Add(chunk.Span);
        }

        return reader.Complete();
    }

    private void TakeStep(int id)
    {
        var space = Plan.Pick(_random, KeySpace.User, KeySpace.Znodes);
        var prefix =
            space == KeySpace.User
                ? Plan.Pick(_random, "a", "a1", "b", "c", "d", "d1")
                : Plan.Pick(_random, "/", "/a", "/a", "/a/a", "/a-b", "/é");
        switch (_random.Below(60))
        {
            case < 6:
                var limit = new Footprint(_random.Below(4_000), _random.Below(1_500));
                Apply(new QuotaSetCommand(new PrefixQuota(space, prefix, "", limit)));
                break;
            case < 8:
                Apply(new QuotaRemoveCommand(space, prefix));
                break;
            case < 10:
                _restarting.Install(Reload(View));
                Counters.Installed++;
                break;
            case < 12:
                Revert(space);
                break;
            case 12 when _backup is not null:
                Restore(new RestoreImage(_backup, (ulong)id, isMigration: false));
                break;
            case 13:
                _backup = SaveBackup();
                break;
            default:
                var step = new Step(
                    id,
                    0,
                    0,
                    Plan.Pick(_random, Kinds),
                    0,
                    _random.Below(1 << 16),
                    _random.Below(1 << 16)
                )
                {
                    ValueBytes = Plan.Pick(_random, 0, 256, 257, 700),
                };
                Write(Requests.Command(step, View)!);
                break;
        }
    }

    private void Revert(KeySpace space)
    {
        var reader = ChangeReader.Unrestricted(View);
        var all = new EntryFilter(space, default);
        var revision = Math.Max(Math.Max(1, View.CompactRevision), View.Revision - _random.Below(20));
        var plan = new RevertPlan(space, reader.List(all, revision), reader.List(all, View.Revision));
        foreach (var command in plan.Commands())
        {
            Counters.Reverts += Write(command) is DoneResult ? 1 : 0;
        }
    }

    private KvView SaveBackup()
    {
        using var backup = new KvBackup(_steady.PinView());
        byte[] file = [.. backup.Chunks().SelectMany(chunk => chunk.ToArray())];
        var reader = new KvBackupReader((at, into) => file.AsSpan((int)at, into.Length).CopyTo(into), file.Length);
        var restored = reader.Restore(RestoreOptions.ForRunningCluster).View;
        Require(restored.Quotas.All.SequenceEqual(View.Quotas.All), "quota lost", "in a backup");
        return restored;
    }

    private void Restore(RestoreImage image)
    {
        KvCommand[] commands =
        [
            new RestoreBeginCommand(image.Offer),
            .. image.Pieces(),
            new RestoreCommitCommand(image.Offer.Id, IsOwnBackup: true),
        ];
        var before = View;
        var preview = new RestorePreview(image, isOwnBackup: true, HeldKey.List(before, after: null), before.LogTime);
        Require(commands.All(command => Apply(command) is DoneResult), "restore refused", "of the store's own backup");
        Require(View.Quotas.All.SequenceEqual(image.View.Quotas.All), "quota lost", "in a restore");
        CheckLeasedKeys(before, image.View, preview);
        Counters.Restores++;
    }

    /// <summary>A present key keeps its lease. One of the backup returns as a new write, and gains no time.</summary>
    private void CheckLeasedKeys(KvView before, KvView backup, RestorePreview preview)
    {
        var lost = ListKeys(backup).Count(saved => View.Find(saved.Key)?.Value.SequenceEqual(saved.Value) != true);
        Require(lost <= preview.LeftOut.Total, "key lost silently", $"{lost} in a restore");
        foreach (var held in ListKeys(before).Where(key => key.Lease != 0))
        {
            var now = View.Find(held.Key);
            Require((now?.Lease, now?.ModRevision) == (held.Lease, held.ModRevision), "lock lost", "in a restore");
        }

        foreach (var key in ListKeys(View).Where(key => key.Lease != 0 && !before.Leases.ContainsKey(key.Lease)))
        {
            var (deadline, saved) = (View.Leases[key.Lease].Deadline, backup.Leases[backup.Find(key.Key)!.Lease]);
            var isNew = key.CreateRevision > before.Revision && key.Lease != saved.Id;
            Require(isNew && deadline == saved.Deadline && deadline > View.LogTime, "lock revived", "by a restore");
        }

        static IEnumerable<KeyVersion> ListKeys(KvView view) => view.Reader.LiveUnder([(byte)KeySpace.User]);
    }

    /// <summary>Tries a write on a copy without quotas, whose recount tells whether a quota must refuse it.</summary>
    private KvResult Write(KvCommand command)
    {
        var before = View;
        var unlimited = Reload(before);
        unlimited.Rebuild(state => state.Store.SetQuotas(PrefixQuotas.None));
        unlimited.Apply(CreateBatch(command));
        var mustRefuse = command.AddsData() && before.Quotas.All.Any(IsExceeded);

        var result = Apply(command)!;
        var isRefused = result is RefusedResult { Code: KvErrorCode.QuotaExceeded };
        Require(
            command is SequenceCommand || isRefused == mustRefuse,
            "quota decides wrongly",
            $"refused: {isRefused}"
        );
        Require(!isRefused || View.Checksum == before.Checksum, "happened though denied", "by a quota");
        Require(View.Alarms.Count == 0, "quota raises an alarm", "for all clients");
        Counters.Writes++;
        Counters.Refused += isRefused ? 1 : 0;
        return result;

        bool IsExceeded(PrefixQuota quota)
        {
            var after = QuotaRecount.Of(unlimited.View, quota);
            var added = QuotaRecount.OfData(unlimited.View, quota) - QuotaRecount.OfData(before, quota);
            var allowed = Footprint.Min(QuotaRecount.Of(before, quota), after - added);
            return !after.IsWithin(Footprint.Max(quota.Limit, allowed));
        }
    }

    private LogBatch CreateBatch(KvCommand? command)
    {
        var slot = View.AppliedSlot + 1;
        ReadOnlyMemory<byte>[] commands = command is null ? [] : [CommandCodec.Encode(1, slot, slot, command)];
        return new LogBatch(slot, 1, TimeSpan.FromMicroseconds(Now), Now / 1_000, commands);
    }

    private KvResult? Apply(KvCommand? command)
    {
        var batch = CreateBatch(command);
        var result = _steady.Apply(batch) is [var applied] ? applied.Result : null;
        _restarting.Apply(batch);
        trace.Note(Now, 0, $"{command?.GetType().Name} {(result as RefusedResult)?.Code} {View.Checksum}");
        Require(
            _restarting.View.Checksum == View.Checksum
                && _restarting.View.LeaseHoldings.SequenceEqual(View.LeaseHoldings),
            "snapshot differs from the log",
            "in its keys, quotas or leases"
        );
        foreach (var (i, quota) in View.Quotas.All.Index())
        {
            var recount = QuotaRecount.Of(View, quota);
            Footprint[] counts = [_steady.CountedUsage[i], _restarting.CountedUsage[i], View.MeasureQuotas()[i].Used];
            Require(counts.All(count => count == recount), "usage differs from a recount", quota.Prefix);
        }

        return result;
    }

    private void Require(bool holds, string invariant, string detail)
    {
        if (!holds)
        {
            throw new ViolationException(invariant, $"{detail}, at slot {View.AppliedSlot}");
        }
    }
}
