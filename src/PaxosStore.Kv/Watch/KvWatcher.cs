using System.Threading.Channels;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Watch;

/// <summary>
/// A cursor into the event history. A watcher that has caught up does nothing until an event that concerns it wakes it.
/// Then it scans from the revision of that event, since nothing before it concerns the watcher.
/// </summary>
internal sealed class KvWatcher : IKvWatcher
{
    private const int EventOverhead = 32;

    private readonly WatchHub _hub;
    private readonly WatchSpec _spec;
    private readonly long _start;
    private readonly long _caughtUpFrom;

    /// <summary>
    /// Lowest revision that has woken the watcher since its last read, or 0. The applier sets it, the reader takes it.
    /// </summary>
    private long _pending;

    private long _delivered;

    /// <summary>
    /// The revision after which the client could resume: of its last event or its last progress. Only the reader uses
    /// it.
    /// </summary>
    private long _heard;

    /// <summary>True while the reader must scan the history above <see cref="_delivered"/>, woken or not.</summary>
    private bool _behind;

    private int _closed;
    private Action? _ready;

    /// <summary>Holds at most one wake-up. Made for the first reader that waits.</summary>
    private Channel<bool>? _wake;

    public KvWatcher(WatchHub hub, WatchSpec spec, long revision)
    {
        _hub = hub;
        _spec = spec with { Range = spec.Range.ToInner() };
        _start = spec.StartRevision == 0 ? revision + 1 : spec.StartRevision;
        CreatedRevision = revision;
        _delivered = _heard = _start - 1;
        _behind = _start <= revision;

        // A watcher that starts at the next revision follows the store at once. One that starts later waits until the
        // store gets there.
        _caughtUpFrom = _start <= revision + 1 ? _start - 1 : _start;
    }

    public long CreatedRevision { get; }

    public long DeliveredThrough => Volatile.Read(ref _delivered);

    internal KeyRange Range => _spec.Range;

    internal bool WantsProgress => _spec.Progress;

    /// <summary>Position in its <see cref="WatcherSet"/>; guarded by the hub's gate.</summary>
    internal int PlaceInSet { get; set; }

    public void OnReady(Action callback)
    {
        Volatile.Write(ref _ready, callback);
        if (_behind || Volatile.Read(ref _pending) != 0)
        {
            callback();
        }
    }

    public void Dispose()
    {
        if (Interlocked.Exchange(ref _closed, 1) != 0)
        {
            return;
        }

        Volatile.Write(ref _ready, null);
        _hub.Close(this);
    }

    /// <summary>The applier calls it for an event on a watched key. Returns true when the watcher was asleep.</summary>
    internal bool Wake(KeyVersion version)
    {
        if (version.ModRevision < _start || !Passes(version))
        {
            return false;
        }

        return Interlocked.CompareExchange(ref _pending, version.ModRevision, 0) == 0;
    }

    /// <summary>
    /// The applier calls it when an installed state brings unknown history from a revision on: the watcher must scan
    /// it, as far as it lies above its start.
    /// </summary>
    internal void WakeFrom(long since, long revision)
    {
        var from = Math.Max(since, _start);
        if (from <= revision)
        {
            Interlocked.CompareExchange(ref _pending, from, 0);
        }
    }

    internal void Notify() => Volatile.Read(ref _ready)?.Invoke();

    public WatchBatch TryRead(int maxBytes)
    {
        // The order of these reads matters: every event up to the published revision has woken the watcher, and the
        // view holds every event that has woken it.
        var published = Math.Max(_hub.Published, CreatedRevision);
        var woken = Interlocked.Exchange(ref _pending, 0);
        var view = _hub.View;

        if (!_behind && woken == 0)
        {
            // Everything up to the published revision that concerns this watcher is delivered. If it was woken late by
            // an event that it had delivered already, more events may follow that one, so it scans.
            var seen = _delivered < _start ? published : Math.Max(published, _delivered);
            if (seen > _delivered)
            {
                Volatile.Write(ref _delivered, seen);
            }

            return WithProgress(new WatchBatch(seen, [], seen >= _caughtUpFrom));
        }

        var from = _behind ? _delivered + 1 : Math.Max(_delivered + 1, woken);
        _behind = true;
        if (from < view.CompactRevision)
        {
            throw new KvException(KvErrorCode.Compacted, compactRevision: view.CompactRevision);
        }

        var events = new List<KvEvent>();
        var through = Scan(view, from, maxBytes, events);
        view.Trim.ThrowIfTrimmed(from);

        _behind = through < view.Revision;
        Volatile.Write(ref _delivered, through);
        return WithProgress(
            new WatchBatch(view.Revision, events, !_behind && view.Revision >= _caughtUpFrom)
            {
                Auth = events.Count > 0 ? view.Auth : null,
            }
        );
    }

    public async ValueTask<WatchBatch> ReadAsync(int maxBytes, CancellationToken cancellationToken)
    {
        if (_wake is null)
        {
            var wake = _wake = Channel.CreateBounded<bool>(
                new BoundedChannelOptions(1) { SingleReader = true, FullMode = BoundedChannelFullMode.DropWrite }
            );
            OnReady(() => wake.Writer.TryWrite(true));
        }

        while (true)
        {
            var before = DeliveredThrough;
            var batch = TryRead(maxBytes);
            if (batch.Events.Count > 0 || batch.TellProgress)
            {
                return batch;
            }

            // A long stretch of history that does not concern the watcher may take several reads.
            if (batch.CaughtUp || DeliveredThrough == before)
            {
                await _wake.Reader.ReadAsync(cancellationToken).ConfigureAwait(false);
            }
        }
    }

    private WatchBatch WithProgress(WatchBatch batch)
    {
        if (batch.Events.Count > 0)
        {
            _heard = batch.Events[^1].Kv.ModRevision;
        }

        var due = _hub.ProgressDue;
        if (!_spec.Progress || !batch.CaughtUp || _heard >= due || batch.Revision < due)
        {
            return batch;
        }

        _heard = batch.Revision;
        return batch with { TellProgress = true };
    }

    /// <summary>
    /// Collects events from a revision on, and stops between two revisions once there are enough. Returns the last
    /// revision scanned.
    /// </summary>
    private long Scan(KvView view, long from, int maxBytes, List<KvEvent> events)
    {
        var history = view.History;
        var bytes = 0L;
        var revision = from - 1;
        for (var position = history.Seek(from); position < history.End; position++)
        {
            // A hole means that a newer compaction has overtaken the scan. The caller finds out from the trim mark.
            if (history[position] is not { } version)
            {
                continue;
            }

            if (version.ModRevision != revision && bytes >= maxBytes && events.Count > 0)
            {
                return revision;
            }

            revision = version.ModRevision;
            if (!_spec.Range.Contains(version.Key) || !Passes(version))
            {
                continue;
            }

            var happened = ToEvent(version, view.CompactRevision);
            events.Add(happened);
            bytes +=
                EventOverhead
                + happened.Kv.Key.Length
                + happened.Kv.Value.Length
                + (happened.Previous is { } previous ? previous.Key.Length + previous.Value.Length : 0);
        }

        return view.Revision;
    }

    private bool Passes(KeyVersion version) => version.IsTombstone ? _spec.IncludeDeletes : _spec.IncludePuts;

    private static KvEvent ToEvent(KeyVersion version, long compactRevision)
    {
        KeyValue? previous = null;
        if (version.ModRevision - 1 >= compactRevision)
        {
            var before = version.Previous;
            while (before is not null && before.ModRevision == version.ModRevision)
            {
                before = before.Previous;
            }

            if (before is { IsTombstone: false })
            {
                previous = before.ToKeyValue();
            }
        }

        return new KvEvent(version.IsTombstone, version.ToKeyValue(), previous);
    }
}
