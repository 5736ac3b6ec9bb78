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

    /// <summary>
    /// Returns the versions at a revision whose large values the comparison would read, in the order of their keys. The
    /// list is equal on all members.
    /// </summary>
    public List<KeyVersion> FindVersions(MvccReader reader, long revision)
    {
        var versions = reader.LiveAt(Range.ToInternal(), revision);
        var (isEquality, length, hash) = (IsEquality, Operand.Length, IsEquality ? Operand.Hash : 0);
        versions.RemoveAll(version =>
            !version.IsLarge || (isEquality && (version.Value.Length != length || version.Value.Hash != hash))
        );
        return versions;
    }
}
