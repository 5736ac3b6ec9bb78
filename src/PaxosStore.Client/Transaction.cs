namespace PaxosStore.Client;

/// <summary>
/// Checks conditions and runs one of two branches, atomically: <c>Transaction.If(...).Then(...).Else(...)</c>.
/// </summary>
public sealed record Transaction
{
    /// <summary>The conditions.</summary>
    public IReadOnlyList<Condition> Conditions { get; init; } = [];

    /// <summary>The operations that run if all conditions hold.</summary>
    public IReadOnlyList<Operation> OnSuccess { get; init; } = [];

    /// <summary>The operations that run otherwise.</summary>
    public IReadOnlyList<Operation> OnFailure { get; init; } = [];

    internal bool IsReadOnly => OnSuccess.Concat(OnFailure).All(operation => operation is RangeOperation);

    internal bool HasTimeToLive =>
        OnSuccess.Concat(OnFailure).Any(operation => operation is PutOperation { TimeToLive: not null });

    /// <summary>Starts a transaction with its conditions.</summary>
    public static Transaction If(params Condition[] conditions) => new() { Conditions = [.. conditions] };

    /// <summary>Creates a transaction without conditions.</summary>
    public static Transaction Of(params Operation[] operations) => new() { OnSuccess = [.. operations] };

    /// <summary>Returns a copy that also runs these operations if all conditions hold.</summary>
    public Transaction Then(params Operation[] operations) => this with { OnSuccess = [.. OnSuccess, .. operations] };

    /// <summary>Returns a copy that also runs these operations if a condition does not hold.</summary>
    public Transaction Else(params Operation[] operations) => this with { OnFailure = [.. OnFailure, .. operations] };
}
