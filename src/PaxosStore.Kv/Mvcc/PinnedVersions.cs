using System.Collections.Immutable;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// The revisions whose versions must keep their links to older ones, because a pinned view follows them.
/// </summary>
/// <param name="After">The compact revision of the view.</param>
/// <param name="Through">The revision of the view.</param>
internal readonly record struct PinnedRange(long After, long Through)
{
    public bool Contains(KeyVersion version) => version.ModRevision > After && version.ModRevision <= Through;
}

/// <summary>
/// The compacted versions that wait for the end of a pin. Trimming goes on with newer versions, so a pin never keeps
/// more than the state that it has pinned.
/// </summary>
internal sealed class PinnedVersions
{
    private readonly Dictionary<PinnedRange, List<KeyVersion>> _byRange = [];
    private readonly Queue<KeyVersion> _released = new();
    private ImmutableArray<PinnedRange> _ranges = [];

    public bool IsEmpty => _byRange.Count == 0 && !HasReleased;

    public bool HasPins => !_ranges.IsEmpty;

    public bool HasReleased => _released.Count > 0;

    /// <summary>Sets the present pins, and releases the versions of the others.</summary>
    public void SetRanges(ImmutableArray<PinnedRange> ranges)
    {
        _ranges = ranges;
        foreach (var (range, versions) in _byRange)
        {
            if (!ranges.Contains(range))
            {
                versions.ForEach(_released.Enqueue);
                _byRange.Remove(range);
            }
        }
    }

    /// <summary>Keeps a version for later and returns true, if a pin needs its link.</summary>
    public bool TryKeep(KeyVersion version)
    {
        foreach (var range in _ranges)
        {
            if (range.Contains(version))
            {
                _byRange.TryAdd(range, []);
                _byRange[range].Add(version);
                return true;
            }
        }

        return false;
    }

    public KeyVersion? TakeReleased() => _released.TryDequeue(out var version) ? version : null;
}
