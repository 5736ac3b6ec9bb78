using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>
/// A block without the values that its <see cref="MainAuthor"/> has replaced. Zeros take their place. They compress to
/// almost nothing. The author's long keys keep only their start, so that a reader still knows which states it can't
/// rebuild. The events and values of other authors stay as they are.
/// </summary>
/// <param name="whole">A block that has events.</param>
public sealed class ThinnedBlock(HistoryBlock whole)
    : HistoryBlock(whole.Summary with { MainAuthor = whole.Summary.MainAuthor! with { HasLostValues = true } })
{
    /// <summary>The bytes that remain of a longer internal key.</summary>
    internal const int MaxKeyBytes = 128;

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> ReadEvents()
    {
        var events = ReadWholeEvents();
        if (!events.Exists(LosesKey))
        {
            return whole.ReadEvents();
        }

        var values = whole.ReadValues();
        var writer = new ByteWriter(256);
        CompactedEvent? last = null;
        foreach (var past in events)
        {
            var key = (LosesKey(past) ? past.Key[..MaxKeyBytes] : past.Key).ToArray();
            var replaced = past.HasReplaced ? past.ToReplaced(key, values) : null;
            var next = new CompactedEvent(
                key,
                past.Revision,
                past.UnixMs,
                past.IsDelete,
                past.IsHeartbeat,
                replaced,
                past.Author
            )
            {
                HasLostKey = past.HasLostKey || LosesKey(past),
            };
            PastEvent.Write(writer, next, last);
            last = next;
        }

        return writer.WrittenMemory;
    }

    /// <inheritdoc/>
    public override ReadOnlyMemory<byte> ReadValues()
    {
        var values = whole.ReadValues().ToArray();
        foreach (var past in ReadWholeEvents().Where(past => past.HasLostValue(this)))
        {
            past.ClearValue(values);
        }

        return values;
    }

    private List<PastEvent> ReadWholeEvents() =>
        PastEvent.ReadAll(whole.ReadEvents(), new RevisionRange(0, long.MaxValue), (_, _) => true);

    private bool LosesKey(PastEvent past) => past.Key.Length > MaxKeyBytes && past.IsThinnedIn(this);
}
