namespace PaxosStore.Client;

/// <summary>
/// A condition of a <see cref="Transaction"/>. If the key does not exist, its version, revisions and lease ID compare
/// as 0, and every comparison of its value is false.
/// </summary>
/// <param name="Range">The keys that must all meet the condition.</param>
/// <param name="Target">The field to compare.</param>
/// <param name="Operator">The comparison.</param>
/// <param name="Number">The operand for a numeric field.</param>
/// <param name="Operand">The operand for <see cref="CompareTarget.Value"/>.</param>
public sealed record Condition(
    KeyRange Range,
    CompareTarget Target,
    CompareOperator Operator,
    long Number,
    Bytes Operand = default
)
{
    /// <summary>Holds if the key exists.</summary>
    public static Condition Exists(KeyRange key) => CreateRevision(key, 0, CompareOperator.Greater);

    /// <summary>Holds if the key does not exist.</summary>
    public static Condition Missing(KeyRange key) => CreateRevision(key, 0);

    /// <summary>Compares <see cref="Entry.Value"/>.</summary>
    public static Condition Value(KeyRange key, Bytes value, CompareOperator comparison = CompareOperator.Equal) =>
        new(key, CompareTarget.Value, comparison, Number: 0, value);

    /// <summary>Compares <see cref="Entry.Version"/>.</summary>
    public static Condition Version(KeyRange key, long version, CompareOperator comparison = CompareOperator.Equal) =>
        new(key, CompareTarget.Version, comparison, version);

    /// <summary>Compares <see cref="Entry.CreateRevision"/>.</summary>
    public static Condition CreateRevision(
        KeyRange key,
        long revision,
        CompareOperator comparison = CompareOperator.Equal
    ) => new(key, CompareTarget.CreateRevision, comparison, revision);

    /// <summary>Compares <see cref="Entry.ModRevision"/>.</summary>
    public static Condition ModRevision(
        KeyRange key,
        long revision,
        CompareOperator comparison = CompareOperator.Equal
    ) => new(key, CompareTarget.ModRevision, comparison, revision);

    /// <summary>Compares <see cref="Entry.LeaseId"/>.</summary>
    public static Condition LeaseId(KeyRange key, long leaseId, CompareOperator comparison = CompareOperator.Equal) =>
        new(key, CompareTarget.LeaseId, comparison, leaseId);
}

/// <summary>The field that a <see cref="Condition"/> compares.</summary>
public enum CompareTarget
{
    /// <summary><see cref="Entry.Version"/>.</summary>
    Version,

    /// <summary><see cref="Entry.CreateRevision"/>.</summary>
    CreateRevision,

    /// <summary><see cref="Entry.ModRevision"/>.</summary>
    ModRevision,

    /// <summary><see cref="Entry.Value"/>.</summary>
    Value,

    /// <summary><see cref="Entry.LeaseId"/>.</summary>
    LeaseId,
}

/// <summary>The comparison of a <see cref="Condition"/>.</summary>
public enum CompareOperator
{
    /// <summary>The field equals the operand.</summary>
    Equal,

    /// <summary>The field is greater than the operand.</summary>
    Greater,

    /// <summary>The field is less than the operand.</summary>
    Less,

    /// <summary>The field differs from the operand.</summary>
    NotEqual,
}
