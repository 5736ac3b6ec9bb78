using System.Collections.Concurrent;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Testing;

/// <summary>
/// Stands in for a member's value files, so that a state refers to its large values as it does there. Each value has a
/// file of its own, whose number counts the values from 0.
/// </summary>
public sealed class MemoryValues : IValueWriter, IValueSource
{
    private const int OffsetBits = 32;

    private readonly ConcurrentDictionary<long, byte[]> _values = new();
    private long _count;
    private long _readBytes;

    /// <summary>Gets the bytes that have been read so far.</summary>
    public long ReadBytes => Volatile.Read(ref _readBytes);

    /// <summary>Gets or sets whether the page cache holds none of the values.</summary>
    public bool IsCold { get; set; }

    /// <summary>Gets or sets what runs, with the number of the value, while a read waits for the disk.</summary>
    public Action<long>? OnDiskRead { get; set; }

    /// <summary>Gets or sets what a wait for a repair awaits. Without it, nothing is repaired.</summary>
    public Func<CancellationToken, Task>? OnRepair { get; set; }

    /// <inheritdoc/>
    public LargeValue Add(ReadOnlySpan<byte> bytes)
    {
        _values[_count] = bytes.ToArray();
        return LargeValue.Of(bytes, this, _count++ << OffsetBits);
    }

    /// <inheritdoc/>
    public bool TryRead(long location, Span<byte> into)
    {
        OnDiskRead?.Invoke(location >> OffsetBits);
        return TryCopy(location, into);
    }

    /// <inheritdoc/>
    public bool TryReadCached(long location, Span<byte> into) => !IsCold && TryCopy(location, into);

    /// <inheritdoc/>
    public void OnDamaged(LargeValue value, long location) { }

    /// <inheritdoc/>
    public ValueTask WaitForRepairAsync(LargeValue value, CancellationToken cancellation) =>
        new(OnRepair?.Invoke(cancellation) ?? throw new KvException(KvErrorCode.ValueDamaged));

    /// <summary>Flips a bit of the value with a number. A second call flips it back.</summary>
    public void Damage(long number) => _values[number][0] ^= 1;

    /// <summary>Deletes the value with a number, as garbage collection does.</summary>
    public void Free(long number) => _values.TryRemove(number, out _);

    private bool TryCopy(long location, Span<byte> into)
    {
        if (!_values.TryGetValue(location >> OffsetBits, out var bytes))
        {
            return false;
        }

        Interlocked.Add(ref _readBytes, into.Length);
        bytes.CopyTo(into);
        return true;
    }
}
