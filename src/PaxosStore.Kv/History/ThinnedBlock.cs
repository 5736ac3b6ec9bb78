using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv.History;

/// <summary>
/// A block without the values that its <see cref="MainAuthor"/> has replaced. Zeros take their place. They compress to
/// almost nothing, and the events and the other values stay as they are.
/// </summary>
/// <param name="whole">A block that has events.</param>
public sealed class ThinnedBlock(HistoryBlock whole)
    : HistoryBlock(whole.Summary with { MainAuthor = whole.Summary.MainAuthor! with { HasLostValues = true } })
{
    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> ReadEvents() => whole.ReadEvents();

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> ReadValues()
    {
        var values = whole.ReadValues().ToArray();
        var events = PastEvent.ReadAll(ReadEvents(), new RevisionRange(0, long.MaxValue), _ => true);
        foreach (var past in events.Where(past => past.HasLostValue(this)))
        {
            past.ClearValue(values);
        }

        return values;
    }
}
