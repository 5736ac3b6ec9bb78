using System.Collections.Concurrent;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Testing;

/// <summary>
/// Stands in for a member's value files, so that a state refers to its large values as it does there.
/// </summary>
public sealed class MemoryValues : IValueWriter, IValueSource
{
    private readonly ConcurrentDictionary<long, byte[]> _values = new();
    private long _readBytes;

    /// <summary>Gets the bytes that have been read so far.</summary>
    public long ReadBytes => Volatile.Read(ref _readBytes);

    /// <inheritdoc/>
    public LargeValue Add(ReadOnlySpan<byte> bytes)
    {
        long location = _values.Count;
        _values[location] = bytes.ToArray();
        return LargeValue.Of(bytes, this, location);
    }

    /// <inheritdoc/>
    public bool TryRead(long location, Span<byte> into, IReadBudget? budget)
    {
        Interlocked.Add(ref _readBytes, into.Length);
        _values[location].CopyTo(into);
        return true;
    }

    /// <inheritdoc/>
    public void OnDamaged(LargeValue value, long location) { }

    /// <summary>Flips a bit of the value that was added as the given one, counted from 0.</summary>
    public void Damage(long location) => _values[location][0] ^= 1;
}
