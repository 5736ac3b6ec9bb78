using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>The field to compare.</summary>
public enum CompareTarget
{
    Version = 0,
    Create = 1,
    Mod = 2,
    Value = 3,
    Lease = 4,
}

/// <summary>The comparison operator, applied as <c>actual OPERATOR operand</c>.</summary>
public enum CompareResult
{
    Equal = 0,
    Greater = 1,
    Less = 2,
    NotEqual = 3,
}

/// <summary>
/// A transaction condition, which must be true for every key in its range. A missing key compares as zero, and never
/// satisfies a value comparison.
/// </summary>
/// <param name="Range">Key or keys.</param>
/// <param name="Target">Field.</param>
/// <param name="Result">Relation.</param>
/// <param name="Number">Operand for all targets but <see cref="CompareTarget.Value"/>.</param>
/// <param name="Value">Operand for <see cref="CompareTarget.Value"/>.</param>
public sealed record Comparison(
    KeyRange Range,
    CompareTarget Target,
    CompareResult Result,
    long Number,
    ReadOnlyMemory<byte> Value
)
{
    internal static Comparison Read(ref ByteReader reader) =>
        new(
            reader.Range(),
            reader.Enum<CompareTarget>(),
            reader.Enum<CompareResult>(),
            reader.Signed(),
            reader.Bytes()
        );

    internal void Write(ByteWriter writer) =>
        writer.Range(Range).Byte((byte)Target).Byte((byte)Result).Signed(Number).Bytes(Value.Span);
}
