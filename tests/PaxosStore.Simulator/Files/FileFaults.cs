using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Node.Disk.Values;

namespace PaxosStore.Simulator.Files;

/// <summary>Injects the faults of <see cref="FilePlans"/>.</summary>
internal sealed class FileFaults(Simulation sim, Plan plan, FileChecks checks)
{
    // The member on which each value has been damaged. It is only one, so that a good copy exists.
    private readonly Dictionary<ulong, SimMember> _damagedOn = [];

    public void Inject(SimMember node, Fault fault)
    {
        var disk = node.Disk!;
        switch (fault.Kind)
        {
            case FaultKind.PowerCut when node.Up:
                sim.Crash(node, fault.For, Ending.PowerFailure);
                break;
            case FaultKind.CrashAtChange:
                disk.EndsAtChange = fault.Change;
                break;
            case FaultKind.FlushError:
                disk.FailsFlush = true;
                break;
            case FaultKind.SlowReads:
                disk.SlowUntil = sim.Now + fault.For;
                break;
            case FaultKind.ReadErrors:
                disk.ReadsFailUntil = sim.Now + fault.For;
                break;
            case FaultKind.FlippedBit or FaultKind.BrokenSector when node.Up && plan.FirstNodes > 1:
                Damage(node, fault);
                break;
            case FaultKind.UndeletableFile:
                var directory = Plan.Pick(disk.Random, disk.Values, disk.Values, disk.History, disk.Snapshots);
                directory.Undeletable ??= directory.Files.Keys.FirstOrDefault();
                break;
            case FaultKind.Scrub when node.Up:
                node.Files!.Scrub();
                break;
            case FaultKind.Backup when node.Up:
                checks.BeginBackup(node, fault.For);
                break;
        }
    }

    /// <summary>Returns the file that holds a value, or null if the value has not reached the disk.</summary>
    public static SimulatedFile? FindFile(SimMember node, LargeValue value)
    {
        var name = node.Files!.Values.All.FirstOrDefault(f => f.Number == ValueFile.NumberOf(value.Location))?.Name;
        var file = node.Disk!.Values.Files.GetValueOrDefault(name ?? "");
        return file?.Length >= ValueFile.OffsetOf(value.Location) + value.Length ? file : null;
    }

    private void Damage(SimMember node, Fault fault)
    {
        var values = StoredValues.Of(node.Files!.Machine.View).ToList();
        var random = node.Disk!.Random;
        for (var count = values.Count > 0 ? fault.Values : 0; count > 0; count--)
        {
            var value = values[random.Below(values.Count)];
            if (FindFile(node, value) is not { } file || _damagedOn.GetValueOrDefault(value.Hash, node) != node)
            {
                continue;
            }

            _damagedOn[value.Hash] = node;
            sim.Counters.Damaged++;
            sim.Trace.Note(sim.Now, node.Index, $"has damage in {node.Files.Values.Describe(value.Location)}");
            var offset = (int)ValueFile.OffsetOf(value.Location) + random.Below(value.Length);
            if (fault.Kind == FaultKind.FlippedBit)
            {
                file.FlipBit(offset, random.Below(8));
            }
            else
            {
                file.BreakSector(offset);
            }
        }
    }
}
