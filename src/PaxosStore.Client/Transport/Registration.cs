using System.Globalization;

namespace PaxosStore.Client.Transport;

/// <summary>A client ID that the store has issued, with the numbers of the requests that await their reply.</summary>
internal sealed class Registration(long clientId)
{
    private readonly SortedSet<long> _pending = [];
    private long _lastNumber;

    internal long Begin()
    {
        lock (_pending)
        {
            _pending.Add(++_lastNumber);
            return _lastNumber;
        }
    }

    /// <summary>
    /// Returns the metadata of a request. The store may forget all results below the lowest pending number.
    /// </summary>
    internal string Header(long number)
    {
        lock (_pending)
        {
            return string.Create(CultureInfo.InvariantCulture, $"{clientId}/{number}/{_pending.Min}");
        }
    }

    internal void End(long number)
    {
        lock (_pending)
        {
            _pending.Remove(number);
        }
    }
}
