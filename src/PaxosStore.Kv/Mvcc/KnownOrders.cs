using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// Tells how some large values compare with the operands of one request, so that the request needs no disk. It changes
/// no result. An operand is found by its buffer, and not by its bytes.
/// </summary>
internal sealed class KnownOrders
{
    private readonly Dictionary<(LargeValue, StoredValue), int> _orders = [];

    public void Add(LargeValue value, StoredValue operand, int order) => _orders[(value, operand)] = order;

    /// <summary>Returns what <see cref="StoredValue.SequenceCompareTo"/> would, or null if that is unknown.</summary>
    public int? Find(StoredValue value, StoredValue operand) =>
        value.Large is { } large && _orders.TryGetValue((large, operand), out var order) ? order : null;
}
