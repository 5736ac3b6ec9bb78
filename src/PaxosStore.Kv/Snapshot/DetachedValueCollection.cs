using System.Collections;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Snapshot;

/// <summary>
/// The large values of a detached snapshot, in the order of their records. It is complete once the snapshot is written
/// or read. It finds those of the compacted keys in the state itself, because a list of them could outgrow the state.
/// </summary>
public sealed class DetachedValueCollection : IReadOnlyCollection<LargeValue>
{
    private IEnumerable<KeyVersion> _base = [];
    private int _baseCount;

    /// <inheritdoc/>
    public int Count => _baseCount + Later.Count;

    /// <summary>Gets the values that follow those of the <see cref="SnapshotTag.Base"/> records.</summary>
    internal List<LargeValue> Later { get; } = [];

    /// <inheritdoc/>
    public IEnumerator<LargeValue> GetEnumerator() =>
        _base.Select(version => version.Value.Large).OfType<LargeValue>().Concat(Later).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    /// <summary>Adds the value at the end of a record.</summary>
    internal void Add(SnapshotTag tag, LargeValue value)
    {
        if (tag == SnapshotTag.Base)
        {
            _baseCount++;
        }
        else
        {
            Later.Add(value);
        }
    }

    internal void SetBase(IEnumerable<KeyVersion> versions) => _base = versions;
}
