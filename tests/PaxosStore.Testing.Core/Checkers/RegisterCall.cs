using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Checkers;

/// <summary>
/// An operation on a register, with its required, forbidden and resulting states. States are numbers, and 0 means that
/// the key is absent.
/// </summary>
internal sealed record RegisterCall(
    long Call,
    long Return,
    int? RequiredState,
    int? ForbiddenState,
    int? ResultingState
)
{
    /// <summary>
    /// Gets a value indicating whether the operation need not have happened, because its outcome is unknown.
    /// </summary>
    public bool Optional => Return == Operation.Never;

    /// <summary>Gets a value indicating whether the operation depends on the state before it.</summary>
    public bool DependsOnState => RequiredState is not null || ForbiddenState is not null;

    /// <summary>Returns whether the operation can happen in <paramref name="state"/>, and the state after it.</summary>
    public bool TryApply(int state, out int next)
    {
        next = ResultingState ?? state;
        return (RequiredState is null || RequiredState == state) && (ForbiddenState is null || ForbiddenState != state);
    }
}

/// <summary>Turns the operations on one key into register calls.</summary>
internal sealed class RegisterCalls
{
    private readonly Dictionary<string, int> _numbers = [];

    /// <summary>
    /// Converts the operations, omitting writes with an unknown outcome whose value no client saw. Only blind writes
    /// could follow such a write, so omitting it shrinks the search without changing the result.
    /// </summary>
    public static IReadOnlyList<RegisterCall> From(IEnumerable<Operation> operations)
    {
        var all = operations.ToArray();
        var seen = all.SelectMany(ObservedValues).ToHashSet();
        var builder = new RegisterCalls();
        return
        [
            .. all.Where(o => o.Outcome == Outcome.Ok || o.Kind == OperationKind.Delete || seen.Contains(o.Value!))
                .Select(builder.Translate),
        ];
    }

    private static IEnumerable<string> ObservedValues(Operation operation)
    {
        if (operation.Seen is not null)
        {
            yield return operation.Seen;
        }

        if (operation is { Kind: OperationKind.CompareAndSet, Expected: not null })
        {
            yield return operation.Expected;
        }
    }

    private RegisterCall Translate(Operation o)
    {
        var returned = o.Outcome == Outcome.Info ? Operation.Never : o.Return;
        return o switch
        {
            { Kind: OperationKind.Get } => new(o.Call, returned, Number(o.Seen), null, null),
            { Kind: OperationKind.Put } => new(o.Call, returned, null, null, Number(o.Value)),
            { Kind: OperationKind.Delete, Outcome: Outcome.Info } => new(o.Call, returned, null, null, 0),
            { Kind: OperationKind.Delete } => new(o.Call, returned, Number(o.Seen), null, 0),
            { Succeeded: true } or { Outcome: Outcome.Info } => new(
                o.Call,
                returned,
                Number(o.Expected),
                null,
                Number(o.Value)
            ),
            _ => new(o.Call, returned, Number(o.Seen), Number(o.Expected), null),
        };
    }

    private int Number(string? value)
    {
        if (value is null)
        {
            return 0;
        }

        if (!_numbers.TryGetValue(value, out var number))
        {
            _numbers[value] = number = _numbers.Count + 1;
        }

        return number;
    }
}
