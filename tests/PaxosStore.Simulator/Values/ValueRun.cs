using PaxosStore.Consensus;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Simulator.Values;

/// <summary>
/// Two members follow one log at their own pace, and keep its large values on disks that crash at any write, fill up,
/// fail a flush and flip bits. A member must always serve the right bytes, and may report damage only after a flipped
/// bit. Snapshots are real files, which a crash leaves whole or not at all.
/// </summary>
internal sealed class ValueRun : IRun
{
    private const int Steps = 400;

    private readonly Defects _defects;
    private readonly Trace _trace;
    private readonly SplitMix _random;
    private readonly ValueLog _log;
    private readonly bool _flipsBits;
    private readonly Host[] _hosts = new Host[2];

    // Memory is faster than a disk, and no crash of the simulator matters.
    private readonly string _root = Path.Combine(
        Directory.Exists("/dev/shm") ? "/dev/shm" : Path.GetTempPath(),
        $"paxosstore-simulator-{Guid.NewGuid():N}"
    );

    public ValueRun(Plan plan, Defects defects, Trace trace)
    {
        _defects = defects;
        _trace = trace;
        _random = new SplitMix(Plan.Mix(plan.Seed, 131));
        _log = new ValueLog(_random);
        _flipsBits = _random.Below(4) == 0;
    }

    public Counters Counters { get; } = new() { Seeds = 1 };

    public long Now { get; private set; }

    public void Run()
    {
        try
        {
            Replace(0);
            Replace(1);
            for (Now = 1; Now <= Steps; Now++)
            {
                Counters.Events++;
                Attempt(_random.Below(3) == 0 ? 1 : 0, Step);
            }

            Finish();
        }
        finally
        {
            if (Directory.Exists(_root))
            {
                Directory.Delete(_root, recursive: true);
            }
        }
    }

    /// <summary>Runs a step, and answers its failure as the member would.</summary>
    private void Attempt(int index, Action<int> step)
    {
        try
        {
            step(index);
        }
        catch (PowerFailureException)
        {
            Attempt(index, Restart);
        }
        catch (IOException) when (_hosts[index].Member.Values.Appender.FlushError is not null && _random.Below(2) == 0)
        {
            // The member stops a moment later, so it may try another snapshot before.
            Attempt(index, Restart);
        }
        catch (IOException e)
        {
            _trace.Note(Now, index, e.Message);
            Counters.SnapshotsFailed++;
        }
        catch (KvException e) when (e.Code == KvErrorCode.ValueDamaged)
        {
            // The member's damage is handled below.
        }
        finally
        {
            _hosts[index].Disk.SkipsFlushes = false;
            _hosts[index].Disk.Interleave = null;
        }

        foreach (var (damaged, host) in _hosts.Index().Where(pair => pair.Item.Damage is not null).ToList())
        {
            if (!host.HasFlippedBit)
            {
                throw new ViolationException("value lost", $"n{damaged + 1}: {host.Damage}");
            }

            Counters.Wiped++;
            Replace(damaged);
        }
    }

    private void Step(int index)
    {
        var (disk, member) = (_hosts[index].Disk, _hosts[index].Member);
        var choice = _random.Below(100);
        _trace.Note(Now, index, $"step {choice} at slot {member.Slot}");
        switch (choice)
        {
            case < 42:
                Apply(member);
                break;
            case < 52:
                member.Values.Appender.Write();
                break;
            case < 74 when member.Slot > 0:
                disk.Interleave = () => Apply(member, count: _random.Below(6) == 0 ? 1 : 0);
                var isDone =
                    member.StepSnapshot(_random.Below(6) == 0, Plan.Pick(_random, 0, 3_000, 1 << 20, 1 << 20))
                    is not null;
                Counters.Snapshots += isDone ? 1 : 0;
                break;
            case < 78:
                member.StepBackup();
                break;
            case < 82:
                member.Check();
                break;
            case < 90:
                CatchUp(member, _hosts[1 - index].Member);
                break;
            case < 93:
                disk.CrashesIn = 1 + _random.Below(12);
                break;
            case < 94:
                Restart(index);
                break;
            case < 98:
                disk.IsFull = !disk.IsFull && _random.Below(3) == 0;
                break;
            case < 99:
                disk.FailsFlush = _random.Below(2) == 0;
                break;
            default:
                _hosts[index].HasFlippedBit |= _flipsBits && disk.FlipBit();
                break;
        }
    }

    private void Apply(ValueMember member, int count = 2)
    {
        for (var i = 0; i < count; i++)
        {
            if (member.Slot == _log.LastSlot)
            {
                _log.AppendRandom();
                Counters.Chosen++;
            }

            member.ApplyNext();
        }
    }

    private void CatchUp(ValueMember member, ValueMember peer)
    {
        if (member.Install())
        {
            Counters.Installed++;
        }
        else if (peer.SnapshotSlot > member.Slot)
        {
            member.Receive(peer);
        }
    }

    private void Restart(int index)
    {
        _trace.Note(Now, index, "crashes");
        Counters.Crashes++;
        var host = _hosts[index];
        host.Disk.Interleave = null;
        host.Member.Dispose();
        host.Disk.Crash();
        host.Disk.CrashesIn = _random.Below(8) == 0 ? 1 : 0;
        Start(host).Start();
        host.Member.Check();
    }

    private void Replace(int index)
    {
        var host = _hosts[index] = new Host(
            new SimulatedValueDisk(_random, Counters),
            Path.Combine(_root, $"{index}-{Now}")
        );
        Start(host);
    }

    private ValueMember Start(Host host)
    {
        host.Member = new ValueMember(host.Disk, host.Path, _log, _defects.Values);
        host.Member.Values.Damaged.Changed = () => host.Damage = "a value is damaged";
        return host.Member;
    }

    /// <summary>Once the faults have ended, the garbage must go, and so must a value that was erased.</summary>
    private void Finish()
    {
        var secret = _log.AppendErasedSecret();
        _log.Append(new LeaseKeepAliveCommand([]));
        foreach (var host in _hosts.Where(host => !host.HasFlippedBit))
        {
            (host.Disk.IsFull, host.Disk.FailsFlush, host.Disk.CrashesIn) = (false, false, 0);
            if (host.Member.Values.Appender.FlushError is not null)
            {
                host.Disk.Crash();
                Start(host).Start();
            }

            Settle(host.Member);
            var liveBytes = StoredValues.Of(host.Member.State.View).Sum(value => (long)value.Length);
            if (host.Disk.Bytes > (liveBytes / 7 * 8) + (3 * ValueMember.FileBytes))
            {
                throw new ViolationException("disk exceeds its bound", $"{host.Disk.Bytes} bytes for {liveBytes}");
            }

            if (host.Disk.Contains(secret))
            {
                throw new ViolationException("erased value stays", $"after slot {host.Member.Slot}");
            }
        }
    }

    private void Settle(ValueMember member)
    {
        const int MaxCollections = 30;
        member.Install();
        member.EndBackup();
        while (member.IsBusy)
        {
            member.StepSnapshot(isUrgent: true, roomBytes: 0);
        }

        Apply(member, (int)(_log.LastSlot - member.Slot));
        for (
            var stage = 0;
            member.StepSnapshot(isUrgent: true, 4 * ValueMember.FileBytes) is not { HasMoreToCopy: false };
            stage++
        )
        {
            if (stage > 3 * MaxCollections)
            {
                throw new ViolationException("no progress", "the collections of the value files do not end");
            }
        }

        member.Check();
    }

    private sealed class Host(SimulatedValueDisk disk, string path)
    {
        public SimulatedValueDisk Disk => disk;

        public string Path => path;

        public ValueMember Member { get; set; } = null!;

        public bool HasFlippedBit { get; set; }

        public string? Damage { get; set; }
    }
}
