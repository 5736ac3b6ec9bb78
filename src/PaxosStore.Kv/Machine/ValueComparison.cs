using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>A request compares the values of some keys with bytes of its own.</summary>
/// <param name="Range">The keys.</param>
/// <param name="Operand">The bytes of the request.</param>
/// <param name="IsEquality">Whether the request only asks if they are equal.</param>
internal readonly record struct ValueComparison(KeyRange Range, StoredValue Operand, bool IsEquality)
{
    /// <summary>Gets false if no large value can be read for this comparison, because the lengths decide it.</summary>
    public bool MayNeedDisk => !IsEquality || Operand.Length >= LargeValue.MinBytes;

    /// <summary>Returns the live versions whose large values the comparison would read.</summary>
    public KeyList FindVersions(MvccReader reader)
    {
        var versions = reader.Live(Range);
        var (isEquality, length, hash) = (IsEquality, Operand.Length, IsEquality ? Operand.Hash : 0);
        versions.RemoveAll(version =>
            !version.IsLarge || (isEquality && (version.Value.Length != length || version.Value.Hash != hash))
        );
        return versions;
    }
}
