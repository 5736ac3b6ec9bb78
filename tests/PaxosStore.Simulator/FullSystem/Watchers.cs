using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// The watches of a run, read as APIs read them: when the state machine wakes them, and occasionally for progress.
/// Readers may be slow. When its node crashes, a watch resumes at another one, right after its last delivery.
/// </summary>
internal sealed class Watchers(
    Simulation simulation,
    SimMember[] nodes,
    HistoryChecker checker,
    int firstIndex,
    FullSystemDefect defect,
    SplitMix random
)
{
    private const int MaxWatches = 8;
    private const long Progress = 150_000;

    private readonly List<ActiveWatch> _watches = [];

    public void Open(Step step, SimMember node)
    {
        if (_watches.Count >= MaxWatches)
        {
            return;
        }

        var view = MachineOf(node).View;
        var spec = Requests.Watch(step, view);
        var user = Requests.UserOf(step.Client);
        var caller = Requests.CallerOf(step.Client, view);
        var verdict = view.Auth.Check(caller, Access.Read, spec.Range);
        var expected = checker.Model[view.AppliedSlot].Auth.May(caller, Access.Read, spec.Range);
        HistoryChecker.Check(
            verdict == expected,
            "permission",
            $"a watch of {caller} on {spec.Range} is answered {verdict}, not {expected}"
        );
        if (verdict != KvErrorCode.None)
        {
            return;
        }

        var watch = new ActiveWatch(
            firstIndex + _watches.Count,
            spec,
            user,
            maxBytes: 1 << (step.Arg / 3 % 14),
            pause: step.Arg % 4 == 0 ? step.Arg : 100
        );
        _watches.Add(watch);
        Attach(watch, node, spec);
    }

    public void End(Step step)
    {
        if (_watches.Count > 0)
        {
            End(_watches[step.Key % _watches.Count]);
        }
    }

    private static void End(ActiveWatch watch)
    {
        watch.Ended = true;
        watch.Cursor?.Dispose();
    }

    private void Attach(ActiveWatch watch, SimMember node, WatchSpec spec)
    {
        var machine = MachineOf(node);
        var cursor = machine.Watches.Open(spec);
        watch.Record ??= new WatchRecord(checker.Model, spec, cursor.DeliveredThrough);
        watch.Cursor = cursor;
        watch.Node = node;
        watch.Incarnation = node.Incarnation;
        watch.CaughtUp = false;
        watch.Ready = false;
        cursor.OnReady(() =>
        {
            if (watch.Ready || watch.Cursor != cursor)
            {
                return;
            }

            watch.Ready = true;
            Schedule(watch, 1 + random.Below(1 + watch.Pause));
        });
        if (!watch.Ready)
        {
            Schedule(watch, Progress);
        }
    }

    private void Schedule(ActiveWatch watch, long delay) =>
        simulation.After(
            delay,
            new Event(EventKind.ClientTurn, Node: watch.Index, Role: Role.Facade, Arg: ++watch.Turns)
        );

    public void OnStopped(SimMember node)
    {
        foreach (var watch in _watches.Where(w => w.Node == node && !w.Ended))
        {
            watch.Cursor = null;
            Schedule(watch, random.Below((int)Plan.Heartbeat));
        }
    }

    public void Turn(int index, long turn)
    {
        var watch = _watches[index - firstIndex];
        if (watch.Turns != turn || watch.Ended)
        {
            return;
        }

        if (watch.Cursor is null || !watch.Node!.Up || watch.Node.Incarnation != watch.Incarnation)
        {
            Resume(watch);
        }
        else if (watch.Node.Paused)
        {
            Schedule(watch, Plan.Heartbeat);
        }
        else
        {
            Read(watch);
        }
    }

    /// <summary>Resumes a watch at another node, which may be behind the last delivery.</summary>
    private void Resume(ActiveWatch watch)
    {
        var start = 1 + random.Below(nodes.Length);
        var node = Enumerable
            .Range(start, nodes.Length)
            .Select(i => nodes[i % nodes.Length])
            .FirstOrDefault(n => n.Up && !n.Paused);
        if (node is null)
        {
            Schedule(watch, Plan.Heartbeat);
            return;
        }

        var from = defect switch
        {
            FullSystemDefect.WatchResumesFromNow => 0,
            FullSystemDefect.WatchRepeatsLast => watch.Record!.Bookmark,
            _ => watch.Record!.Bookmark + 1,
        };
        Attach(watch, node, watch.Spec with { StartRevision = from });
    }

    private void Read(ActiveWatch watch)
    {
        var machine = MachineOf(watch.Node!);
        var woken = watch.Ready;
        watch.Ready = false;
        var slot = machine.View.AppliedSlot;
        try
        {
            var batch = TamperWithBatch(watch.Cursor!.TryRead(watch.MaxBytes), machine.View.Revision);
            HistoryChecker.Check(
                woken || batch.Events.Count == 0 || !watch.CaughtUp,
                "watch reliable",
                $"{batch.Events.Count} events up to {batch.Revision} came without waking anybody"
            );
            if (batch.Events.Count > 0 && !MaySee(watch, batch, slot))
            {
                return;
            }

            watch.Record!.CheckDelivery(batch, watch.Cursor.DeliveredThrough, slot);
            watch.CaughtUp = batch.CaughtUp;
            simulation.Counters.WatchEvents += batch.Events.Count;
        }
        catch (KvException x) when (x.Code == KvErrorCode.Compacted)
        {
            watch.Record!.CheckCompaction(x.CompactRevision, slot);
            watch.Cursor!.Dispose();
            Attach(watch, watch.Node!, watch.Spec with { StartRevision = x.CompactRevision });
            return;
        }

        if (!watch.Ready)
        {
            Schedule(watch, watch.CaughtUp ? Progress : 1 + random.Below(1 + watch.Pause));
        }
    }

    /// <summary>
    /// Returns whether the user may still watch, by the users and roles that came with the events. If not, the watch
    /// ends.
    /// </summary>
    private bool MaySee(ActiveWatch watch, WatchBatch batch, long slot)
    {
        var auth = batch.Auth!;
        Caller? caller = watch.User is { } user && auth.Enabled ? new Caller(user, auth.Revision) : null;
        var verdict =
            defect == FullSystemDefect.WatchKeepsPermission
                ? KvErrorCode.None
                : auth.Check(caller, Access.Read, watch.Spec.Range);
        var expected = checker.Model[slot].Auth.May(caller, Access.Read, watch.Spec.Range);
        HistoryChecker.Check(
            verdict == expected,
            "permission",
            $"a watch of {caller} on {watch.Spec.Range} is answered {verdict}, not {expected}"
        );
        if (verdict == KvErrorCode.None)
        {
            return true;
        }

        End(watch);
        return false;
    }

    private WatchBatch TamperWithBatch(WatchBatch batch, long storeRevision) =>
        defect switch
        {
            FullSystemDefect.ProgressAhead => batch with { Revision = storeRevision },
            FullSystemDefect.SlowWatchLoses when batch.Events.Count > 2 => batch with
            {
                Events = [.. batch.Events.Take(2)],
            },
            FullSystemDefect.WatchTearsRevision
                when batch.Events.Count > 1 && batch.Events[^1].Kv.ModRevision == batch.Events[^2].Kv.ModRevision =>
                batch with
                {
                    Events = [.. batch.Events.SkipLast(1)],
                },
            _ => batch,
        };

    /// <summary>Checks that every watch in the core delivers all events.</summary>
    public void Settle()
    {
        foreach (var watch in _watches.Where(w => !w.Ended))
        {
            watch.Pause = 100;
        }

        simulation.RunFor(20 * Plan.ElectionTimeout, () => GetLaggingWatches().FirstOrDefault() is null);
        foreach (var watch in GetLaggingWatches())
        {
            throw new ViolationException(
                "watch reliable",
                $"stands at {watch.Record!.Bookmark} for good, n{watch.Node!.Index + 1} at "
                    + $"{MachineOf(watch.Node).View.Revision}"
            );
        }
    }

    private IEnumerable<ActiveWatch> GetLaggingWatches() =>
        _watches.Where(w =>
            !w.Ended
            && simulation.End.InCore(w.Node!.Index)
            && w.Node.Up
            && w.Record!.Bookmark < MachineOf(w.Node).View.Revision
        );

    private static KvStateMachine MachineOf(SimMember node) => ((KvMemberState)node.State).Machine;

    private sealed class ActiveWatch(int index, WatchSpec spec, string? user, int maxBytes, int pause)
    {
        public int Index => index;

        public WatchSpec Spec => spec;

        /// <summary>Gets the watching user, if authentication is enabled.</summary>
        public string? User => user;

        public int MaxBytes => maxBytes;

        /// <summary>Gets or sets the maximum delay of the reader, in microseconds.</summary>
        public int Pause { get; set; } = pause;

        public WatchRecord? Record { get; set; }

        public IKvWatcher? Cursor { get; set; }

        public SimMember? Node { get; set; }

        public int Incarnation { get; set; }

        /// <summary>Gets or sets whether the watch was woken and not read since.</summary>
        public bool Ready { get; set; }

        public bool CaughtUp { get; set; }

        public bool Ended { get; set; }

        public long Turns { get; set; }
    }
}
