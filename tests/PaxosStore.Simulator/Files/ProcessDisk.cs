using System.Diagnostics.CodeAnalysis;
using System.Runtime.ExceptionServices;

namespace PaxosStore.Simulator.Files;

/// <summary>Unwinds the code of a process that has ended while it used the disk.</summary>
[SuppressMessage("Design", "CA1064", Justification = "It never leaves the simulator.")]
internal sealed class ProcessEndedException : Exception;

/// <summary>Who uses the disk at the moment.</summary>
internal enum DiskUser
{
    /// <summary>A check. It sees what the member has written, and no injected read fault.</summary>
    Checker,

    /// <summary>A client's read.</summary>
    Client,

    /// <summary>The start, or the thread that applies the log.</summary>
    Learner,

    /// <summary>The value writer or the repair. Other threads wait for it, so it never waits.</summary>
    Worker,

    /// <summary>The history's thread, or the work on a snapshot. The simulation goes on while it waits.</summary>
    Background,
}

/// <summary>
/// The system calls of one process on its <see cref="MemberDisk"/>. They inject the faults, and the mutants of the
/// disk.
/// </summary>
internal sealed partial class ProcessDisk(Simulation sim, SimMember node, MemberDisk disk)
{
    private const int MaxSlowCalls = 2;

    // The product catches all exceptions in some places, and must not swallow a violation.
    private ExceptionDispatchInfo? _failure;
    private bool _hasDeleteFailed;

    public DiskUser User { get; private set; }

    public bool HasEnded { get; set; }

    /// <summary>Gets or sets the mutant that tells which value files are never flushed.</summary>
    public Func<string, bool> SkipsFlush { get; set; } = _ => false;

    private FileDefect Defect => sim.Defects.Files;

    /// <summary>Runs code of the product. Returns false if the process has ended meanwhile.</summary>
    public bool Run(DiskUser user, Action work)
    {
        var outer = User;
        User = user;
        _hasDeleteFailed = false;
        try
        {
            work();
        }
        catch (ProcessEndedException)
        {
            // The result tells the caller.
        }
        finally
        {
            User = outer;
            _failure?.Throw();
        }

        return !HasEnded;
    }

    /// <summary>Blocks the calling thread of the process, until a condition holds or the time has passed.</summary>
    /// <exception cref="ProcessEndedException">The process has ended meanwhile.</exception>
    public void Wait(long time, Func<bool> isDone) => Yield(() => sim.Wait(time, () => HasEnded || isDone()));

    private void Yield(Action others)
    {
        var user = User;
        User = DiskUser.Checker;
        try
        {
            others();
        }
        catch (Exception e) when (_failure is null)
        {
            _failure = ExceptionDispatchInfo.Capture(e);
            HasEnded = true;
            throw;
        }
        finally
        {
            User = user;
        }

        ThrowIfEnded();
    }

    private void ThrowIfEnded()
    {
        if (HasEnded)
        {
            throw new ProcessEndedException();
        }
    }

    private void BeginChange()
    {
        ThrowIfEnded();
        if (User >= DiskUser.Worker && disk.EndsAtChange > 0 && --disk.EndsAtChange == 0)
        {
            Yield(() => sim.Crash(node, disk.Random.Below((int)Plan.ElectionTimeout)));
        }
    }

    /// <summary>The product holds no lock during a read or an fsync, so its other threads may run meanwhile.</summary>
    private void WaitIfSlow()
    {
        if (User == DiskUser.Background && sim.Now < disk.SlowUntil && sim.Waits < MaxSlowCalls)
        {
            sim.Counters.SlowCalls++;
            Wait(disk.Random.Below((int)Plan.Heartbeat), () => false);
        }
    }

    private SimulatedFile Create(SimulatedDirectory directory, string name)
    {
        BeginChange();
        return directory.Files[name] = new SimulatedFile();
    }

    private void Delete(SimulatedDirectory directory, string name)
    {
        BeginChange();
        if (name == directory.Undeletable || (_hasDeleteFailed && Defect == FileDefect.FailedDeleteStopsOthers))
        {
            _hasDeleteFailed = true;
            sim.Counters.FailedDeletes++;
            throw new UnauthorizedAccessException($"{name} can't be deleted");
        }

        directory.Files.Remove(name);
    }

    private void ReadValue(SimulatedFile file, int offset, Span<byte> into, bool skipsCache)
    {
        WaitIfSlow();
        if (offset + into.Length > file.Length)
        {
            throw new EndOfStreamException();
        }

        if (skipsCache && Defect != FileDefect.StartReadsCache)
        {
            file.ReadUncached(offset, into);
        }
        else
        {
            file.Content.Slice(offset, into.Length).CopyTo(into);
        }

        if (User == DiskUser.Checker)
        {
            return;
        }

        if (sim.Now < disk.ReadsFailUntil)
        {
            sim.Counters.FailedReads++;
            throw new IOException("the disk does not answer");
        }

        file.ApplyFaults(offset, into);
    }

    /// <summary>A full disk takes a part of the bytes.</summary>
    private void Write(SimulatedFile file, int offset, ReadOnlySpan<byte> bytes)
    {
        BeginChange();
        var end = offset + bytes.Length;
        var lacking = end > file.Length ? end - file.Length - disk.FreeBytes : 0;
        file.Write(offset, bytes[..(int)Math.Clamp(bytes.Length - lacking, 0, bytes.Length)]);
        if (lacking > 0)
        {
            sim.Counters.WritesWithoutFreeSpace++;
            throw new IOException("no space left");
        }
    }

    private void SetLength(SimulatedFile file, int length)
    {
        BeginChange();
        file.SetLength(length - file.Length <= disk.FreeBytes ? length : throw new IOException("no space left"));
    }

    private void Flush(SimulatedFile file, bool mayFail = true)
    {
        WaitIfSlow();
        BeginChange();
        if (mayFail && TakeFlushFault())
        {
            file.FailFlush();
            throw new IOException("the fsync has failed");
        }

        file.Flush();
    }

    private bool TakeFlushFault()
    {
        var fails = disk.FailsFlush;
        disk.FailsFlush = false;
        sim.Counters.DiskFaults += fails ? 1 : 0;
        return fails;
    }

    private void FlushNames(SimulatedDirectory directory)
    {
        BeginChange();
        directory.FlushNames();
        sim.Files!.OnNamesFlushed(node);
    }
}
