namespace PaxosStore.Api.Common;

/// <summary>A queue with one line for each key. The lines take turns. It is not thread-safe.</summary>
internal sealed class WaitingLines<TKey, TItem>
    where TKey : notnull
    where TItem : class
{
    private readonly LinkedList<Line> _order = [];
    private readonly Dictionary<TKey, LinkedListNode<Line>> _byKey = [];

    public int Count { get; private set; }

    /// <summary>Gets the keys of the lines in which items wait.</summary>
    public IEnumerable<TKey> Keys => _byKey.Keys;

    /// <summary>Adds an item to the end of its line, and returns its place for <see cref="Remove"/>.</summary>
    public LinkedListNode<TItem> Add(TKey key, TItem item)
    {
        if (!_byKey.TryGetValue(key, out var line))
        {
            _byKey.Add(key, line = _order.AddLast(new Line(key, [])));
        }

        Count++;
        return line.Value.Items.AddLast(item);
    }

    /// <summary>Removes an item if it still waits.</summary>
    public void Remove(TKey key, LinkedListNode<TItem>? place)
    {
        if (place?.List is not { } items)
        {
            return;
        }

        Count--;
        items.Remove(place);
        if (items.Count == 0 && _byKey.Remove(key, out var line))
        {
            _order.Remove(line);
        }
    }

    /// <summary>Removes and returns the first item of the next line that may go, or returns null.</summary>
    public TItem? Take(Func<TKey, bool> mayGo)
    {
        for (var line = _order.First; line is not null; line = line.Next)
        {
            if (mayGo(line.Value.Key))
            {
                var first = line.Value.Items.First!;
                _order.Remove(line);
                _order.AddLast(line);
                Remove(line.Value.Key, first);
                return first.Value;
            }
        }

        return null;
    }

    /// <summary>Removes and returns the first item of one line, or returns null.</summary>
    public TItem? TakeFrom(TKey key)
    {
        var first = _byKey.GetValueOrDefault(key)?.Value.Items.First;
        Remove(key, first);
        return first?.Value;
    }

    private readonly record struct Line(TKey Key, LinkedList<TItem> Items);
}
