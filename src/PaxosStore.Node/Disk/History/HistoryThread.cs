using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Disk.History;

/// <summary>Runs a member's <see cref="HistoryWorker"/> on a thread of its own, since it waits for the disk.</summary>
internal sealed class HistoryThread : IHistoryHost
{
    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);

    private readonly MemberContext _context;
    private readonly object _gate = new();
    private bool _isWoken;

    /// <param name="maxQueuedBytes">The memory of the waiting compactions, without the largest one.</param>
    public HistoryThread(MemberContext context, DataDirectory directory, long maxQueuedBytes, ILogger log)
    {
        _context = context;
        var disk = new HistoryDirectory(directory.HistoryPath);
        Worker = new HistoryWorker(this, disk, directory.Space, maxQueuedBytes, log);
    }

    public HistoryWorker Worker { get; }

    /// <summary>Completes when the thread has stopped, or at once if it never started.</summary>
    public Task Stopped { get; private set; } = Task.CompletedTask;

    public long MaxBytes => _context.Settings.HistoryBytes;

    public TimeSpan Retention => _context.Settings.HistoryRetention;

    public TimeSpan Elapsed => _context.Elapsed;

    public KvView View => _context.View;

    public bool HasCaughtUp => _context.Facts.HasCaughtUp;

    /// <summary>Starts the thread, once the directory belongs to this member.</summary>
    public void Start(CancellationToken stopping) =>
        Stopped = OwnThread.RunAsync(() => Run(stopping), CancellationToken.None);

    public IReadOnlyList<MemberId> GetPeers() =>
        [.. _context.Newest.Voters.Where(v => v != _context.Self && !_context.Facts.GetPeer(v).IsUnreachable)];

    public ulong CreateId() => MemberIdentity.CreateRandomId();

    public void Send(Outgoing message) => _context.Routes.Send(message);

    public void Wake()
    {
        lock (_gate)
        {
            _isWoken = true;
            Monitor.Pulse(_gate);
        }
    }

    private void Run(CancellationToken stopping)
    {
        using var worker = Worker;
        worker.Load();
        using var registration = stopping.Register(Wake);
        for (WaitForWork(); !stopping.IsCancellationRequested; WaitForWork())
        {
            worker.Step(stopping);
        }
    }

    private void WaitForWork()
    {
        if (Worker.HasWork)
        {
            return;
        }

        lock (_gate)
        {
            if (!_isWoken)
            {
                Monitor.Wait(_gate, TickInterval);
            }

            _isWoken = false;
        }
    }
}
