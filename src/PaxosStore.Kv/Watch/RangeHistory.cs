using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Watch;

/// <summary>
/// Reads the events of a key range in the order of history. A scan of the history suits a range that has most of the
/// events. For any other range, the key tree names the few revisions to read.
/// </summary>
/// <remarks>
/// The reader starts with a scan. After skipping 64 events of other keys, it tries the tree with a limit of 64 visits.
/// If that is not enough, it scans on and tries again at 128, and so on. A read therefore costs a small multiple of the
/// cheaper way.
/// </remarks>
/// <param name="view">The state. The caller must check its trim mark after the read.</param>
/// <param name="range">Internal keys.</param>
/// <param name="from">The first revision.</param>
/// <param name="budget">Pays for each visit.</param>
internal struct RangeHistory(KvView view, KeyRange range, long from, IReadBudget? budget)
{
    private const int MinSkipped = 64;

    private long _position = view.History.Seek(from);
    private long _revision = from;
    private long _skipped;
    private long _maxSkipped = MinSkipped;

    // The revisions that remain to be read, once the tree has named them.
    private Queue<long>? _revisions;

    /// <summary>Returns the next event of the range, or null after the last one.</summary>
    public KeyVersion? Next()
    {
        var history = view.History;
        while (_position < history.End)
        {
            // A concurrent compaction has freed this event. The caller detects that after the read.
            if (history[_position] is not { } version)
            {
                _position++;
            }
            else if (version.ModRevision > _revision)
            {
                BeginRevision(version.ModRevision);
            }
            else
            {
                _position++;
                budget?.Charge(0, IReadBudget.VisitBytes);
                if (range.Contains(version.Key))
                {
                    return version;
                }

                _skipped++;
            }
        }

        return null;
    }

    /// <summary>Moves to the next revision that may have an event of the range. It is above the trim mark.</summary>
    private void BeginRevision(long next)
    {
        if (_revisions is null && _skipped >= _maxSkipped)
        {
            budget?.Charge(0, _maxSkipped * IReadBudget.VisitBytes);
            _revisions = KeyTree.FindRevisions(view.Root, range, next, _maxSkipped) is { } found ? new(found) : null;
            _maxSkipped *= 2;
        }

        if (_revisions is null)
        {
            _revision = next;
        }
        else if (!_revisions.TryDequeue(out var revision))
        {
            _position = view.History.End;
        }
        else if (revision >= next)
        {
            _revision = revision;
            _position = view.History.Seek(revision);
        }
    }
}
