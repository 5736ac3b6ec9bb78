using System.Collections.Immutable;
using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Disk.Values;

/// <summary>
/// Runs a member's <see cref="ValueRepair"/>, and answers those of its peers. It has a thread of its own, because it
/// waits for the disk, and because the thread that applies the log may be waiting for it.
/// </summary>
internal sealed partial class RepairWorker
{
    private const int MaxQueuedMessages = 256;

    private static readonly TimeSpan StepInterval = TimeSpan.FromMilliseconds(250);

    private readonly MemberContext _context;
    private readonly ValueFiles _files;
    private readonly KvStateMachine _state;
    private readonly ILogger _log;
    private readonly Action<string> _fail;
    private readonly ValueRepair _repair;
    private readonly object _gate = new();
    private ImmutableList<(MemberId From, Message Message)> _messages = [];
    private bool _hasWork;
    private volatile KvStateMachine? _replayed;
    private volatile Shortfall? _shortfall;
    private long _obsolete;
    private long _loggedRepairs;
    private CancellationToken _stopping;

    public RepairWorker(MemberContext context, ValueFiles files, KvStateMachine state, ILogger log, Action<string> fail)
    {
        _context = context;
        _files = files;
        _state = state;
        _log = log;
        _fail = fail;
        _repair = new ValueRepair(files, log);
        context.Metrics.Meter.CreateObservableCounter(
            "paxosstore_value_repairs_total",
            () => files.Repairs,
            description: "Damaged values that this member has repaired."
        );
    }

    /// <summary>Runs when <see cref="ValueRepair.Obsolete"/> has grown.</summary>
    public Action? SnapshotNeeded { get; init; }

    /// <inheritdoc cref="StorageStatus.PendingRepairs"/>
    public required FactWriter<int> PendingRepairs { get; init; }

    /// <inheritdoc cref="StorageStatus.RepairedValues"/>
    public long Repairs => _files.Repairs;

    /// <inheritdoc cref="StorageStatus.DamagedValues"/>
    public int Unrepaired => _shortfall?.Count ?? 0;

    /// <inheritdoc cref="StorageStatus.ValueDamage"/>
    public string? Damage => _shortfall?.Description;

    /// <summary>Starts the thread before the replay of the journal, whose commands may need a repair.</summary>
    /// <param name="replayed">The state that the replay continues, or null if there is no snapshot.</param>
    /// <param name="readJournal">See <see cref="ValueRepair.ReadJournal"/>.</param>
    /// <param name="stopping">Ends the thread.</param>
    public void Start(KvStateMachine? replayed, Func<IEnumerable<JournalWrite>> readJournal, CancellationToken stopping)
    {
        _replayed = replayed;
        _stopping = stopping;
        _repair.ReadJournal = readJournal;
        _files.Damaged.Changed = Wake;
        _files.AwaitRepair = AwaitRepair;
        _ = OwnThread.RunAsync(Run, CancellationToken.None);
    }

    /// <summary>Lets go of the replayed state, which the member's own state machine is about to take over.</summary>
    public void EndReplay() => _replayed = null;

    /// <summary>Takes a <see cref="ValueRequest"/> or a <see cref="ValueReply"/>. A lost one is repeated.</summary>
    public void Post(MemberId from, Message message)
    {
        lock (_gate)
        {
            _messages = _messages.Count < MaxQueuedMessages ? _messages.Add((from, message)) : _messages;
            Wake();
        }
    }

    private bool AwaitRepair(LargeValue value)
    {
        var (location, began) = (value.Location, _context.Elapsed);
        while (!_stopping.IsCancellationRequested)
        {
            var attempt = _files.Damaged.WaitAsync(value);
            var hasEnded = Task.WaitAny([attempt], StepInterval) == 0;
            if ((hasEnded && attempt.Result) || value.Location != location)
            {
                return true;
            }

            if (_repair.ShouldGiveUp(location, _context.Elapsed - began, hasEnded, ApplyFailedException.IsApplying))
            {
                return false;
            }

            if (hasEnded)
            {
                Task.WaitAny(Task.Delay(StepInterval, _stopping));
            }
        }

        return false;
    }

    private void Wake()
    {
        lock (_gate)
        {
            _hasWork = true;
            Monitor.Pulse(_gate);
        }
    }

    [SuppressMessage("Design", "CA1031", Justification = "The member stops, and reports the error.")]
    private void Run()
    {
        using var registration = _stopping.Register(Wake);
        try
        {
            while (!_stopping.IsCancellationRequested)
            {
                Step(WaitForWork());
                if (_repair.HasReviewedAll)
                {
                    Report();
                }
            }
        }
        catch (Exception e)
        {
            _fail($"its repair of values has failed; report this, and start the member again: {e}");
        }
        finally
        {
            _files.Damaged.Close();
        }
    }

    private ImmutableList<(MemberId From, Message Message)> WaitForWork()
    {
        lock (_gate)
        {
            if (!_hasWork)
            {
                Monitor.Wait(_gate, _files.Damaged.Count > 0 ? StepInterval : Timeout.InfiniteTimeSpan);
            }

            var messages = _messages;
            _messages = [];
            _hasWork = false;
            return messages;
        }
    }

    private void Step(IEnumerable<(MemberId From, Message Message)> messages)
    {
        var state = _replayed ?? _state;
        var requests = new List<(MemberId, ValueRequest)>();
        foreach (var (from, message) in messages)
        {
            if (message is ValueRequest request)
            {
                requests.Add((from, request));
            }
            else if (message is ValueReply reply)
            {
                _repair.OnReply(from, reply);
            }
        }

        _context.Routes.Send(_repair.Serve(requests, state.View));
        var peers = _context.Newest.Members.Select(member => member.Id).Where(id => id != _context.Self);
        _context.Routes.Send(_repair.Step(state, [.. peers], _context.Elapsed));
    }

    private void Report()
    {
        var damaged = _files.Damaged.All.FindAll(value => !_files.IsFreed(value.Location));
        PendingRepairs.Publish(damaged.Count(value => value.Failures == 0));
        var unrepaired = damaged.FindAll(value => value.IsUnrepaired);
        _shortfall = unrepaired is [var first, ..] ? new Shortfall(unrepaired.Count, first.Description) : null;
        if (_repair.Obsolete > _obsolete)
        {
            _obsolete = _repair.Obsolete;
            SnapshotNeeded?.Invoke();
        }

        if (_files.Repairs > _loggedRepairs && damaged.TrueForAll(value => value.Failures > 0))
        {
            LogRepaired(_log, _files.Repairs - _loggedRepairs, _files.Repairs);
            _loggedRepairs = _files.Repairs;
        }
    }

    [LoggerMessage(221, LogLevel.Information, "repaired damaged values count={Count} since-start={Total}")]
    private static partial void LogRepaired(ILogger log, long count, long total);

    private sealed record Shortfall(int Count, string Description);
}
