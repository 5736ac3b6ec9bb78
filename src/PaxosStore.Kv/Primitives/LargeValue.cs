using PaxosStore.Kv.Memory;

namespace PaxosStore.Kv.Primitives;

/// <summary>Takes large values out of memory. One thread at a time uses it.</summary>
public interface IValueWriter
{
    /// <summary>Stores a copy of the bytes, which is readable at once.</summary>
    LargeValue Add(ReadOnlySpan<byte> bytes);
}

/// <summary>Holds the bytes of large values, in a member's files or in a backup. It is thread-safe.</summary>
public interface IValueSource
{
    /// <summary>Reads the bytes at a location. Returns false if that location has been freed.</summary>
    /// <param name="location">The <see cref="LargeValue.Location"/>.</param>
    /// <param name="into">Receives the bytes.</param>
    /// <param name="budget">Gets <see cref="IReadBudget.DiskAccessBytes"/> before a wait for the disk; or null.</param>
    /// <exception cref="KvException"><see cref="KvErrorCode.ValueDamaged"/>: the bytes can't be read.</exception>
    bool TryRead(long location, Span<byte> into, IReadBudget? budget);

    /// <summary>Learns that the bytes of a value at a location can't be read, or fail their hash.</summary>
    void OnDamaged(LargeValue value, long location);

    /// <summary>Learns of a write whose bytes may repair the value at a location, if that is damaged.</summary>
    void OnWritten(long location, ReadOnlySpan<byte> bytes) { }

    /// <summary>Blocks until a damaged value is worth reading again. Returns false if its repair has failed.</summary>
    bool TryAwaitRepair(LargeValue value) => false;

    /// <inheritdoc cref="LargeValue.WaitForRepairAsync"/>
    ValueTask WaitForRepairAsync(LargeValue value, CancellationToken cancellation) =>
        throw new KvException(KvErrorCode.ValueDamaged);

    /// <summary>Returns whether a reader may go on with damaged bytes. Only the replay of a rescue may.</summary>
    bool TolerateDamage() => false;
}

/// <summary>
/// Refers to a value outside memory, as in WiscKey (Lu et al., FAST 2016). Its length and hash are replicated state.
/// Its location is local, and may change. See <c>docs/design/storage.md</c>.
/// </summary>
/// <param name="length">The length in bytes.</param>
/// <param name="hash">The <see cref="ComputeHash"/> of the bytes.</param>
public sealed class LargeValue(int length, ulong hash)
{
    /// <summary>
    /// The length from which the value of a user key is large. It is part of the format, because the limit of memory
    /// counts by it. A smaller value takes about as much memory as the rest of its version.
    /// </summary>
    public const int MinBytes = 257;

    /// <summary>The memory of this object beyond that of an empty array.</summary>
    internal const int Overhead = 24;

    private IValueSource? _source;
    private long _location;

    /// <summary>Gets the length in bytes.</summary>
    public int Length => length;

    /// <summary>Gets the hash of the bytes.</summary>
    public ulong Hash => hash;

    /// <summary>Gets the position of the bytes, in the terms of their source.</summary>
    public long Location => Volatile.Read(ref _location);

    /// <summary>Hashes a value with XXH3. Snapshots store the result, so it must never change.</summary>
#pragma warning disable RS0030 // The namespace is banned for its I/O, but this function is pure.
    public static ulong ComputeHash(ReadOnlySpan<byte> bytes) => System.IO.Hashing.XxHash3.HashToUInt64(bytes);
#pragma warning restore RS0030

    /// <summary>Refers to bytes that a source holds at a location.</summary>
    public static LargeValue Of(ReadOnlySpan<byte> bytes, IValueSource source, long location) =>
        new(bytes.Length, ComputeHash(bytes)) { _source = source, _location = location };

    /// <summary>Sets the location. Once other threads can read the value, the source must stay the same.</summary>
    public void MoveTo(IValueSource source, long location)
    {
        _source = source;
        Volatile.Write(ref _location, location);
    }

    /// <summary>
    /// Fills a span of <see cref="Length"/> bytes, and checks them. A reader without a budget, such as a command or a
    /// backup, blocks while a damaged value is repaired. A request has a budget, and must not hold its thread: it fails
    /// at once, and may use <see cref="WaitForRepairAsync"/>.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.ValueDamaged"/>; or <see cref="KvErrorCode.Compacted"/> if the value belongs to an old
    /// view, and has been compacted and deleted since.
    /// </exception>
    public void CopyTo(Span<byte> into, IReadBudget? budget = null)
    {
        while (!TryCopyTo(into, budget) && !_source!.TolerateDamage())
        {
            if (budget is not null || !_source.TryAwaitRepair(this))
            {
                throw new KvException(KvErrorCode.ValueDamaged);
            }
        }
    }

    /// <summary>
    /// Like <see cref="CopyTo"/>, but returns false for a damaged value. Its source has learned of that.
    /// </summary>
    public bool TryCopyTo(Span<byte> into, IReadBudget? budget = null)
    {
        var source = _source ?? throw new InvalidOperationException("The value has no location yet.");
        var location = Location;
        try
        {
            while (!source.TryRead(location, into, budget))
            {
                location = location != Location ? Location : throw new KvException(KvErrorCode.Compacted);
            }
        }
        catch (KvException e) when (e.Code == KvErrorCode.ValueDamaged)
        {
            source.OnDamaged(this, location);
            return false;
        }

        var isIntact = ComputeHash(into) == hash;
        if (!isIntact)
        {
            source.OnDamaged(this, location);
        }

        return isIntact;
    }

    /// <summary>
    /// Completes when the value is worth reading again, after a read has found it damaged. That read has already begun
    /// the repair. The wait holds no thread.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.ValueDamaged"/>: no good copy was found, or the source is a backup.
    /// </exception>
    public ValueTask WaitForRepairAsync(CancellationToken cancellation) =>
        _source!.WaitForRepairAsync(this, cancellation);

    /// <inheritdoc cref="IValueSource.OnWritten"/>
    internal void OnWritten(ReadOnlySpan<byte> bytes) => _source?.OnWritten(Location, bytes);

    internal byte[] ToArray(IReadBudget? budget)
    {
        var bytes = GC.AllocateUninitializedArray<byte>(length);
        CopyTo(bytes, budget);
        return bytes;
    }
}
