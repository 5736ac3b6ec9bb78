using System.Globalization;

namespace PaxosStore.Client.Transport;

/// <summary>A client ID issued by the store, and the sequence numbers of the client's pending requests.</summary>
internal sealed class Registration(long clientId)
{
    private readonly SortedSet<long> _pending = [];
    private long _lastSequenceNumber;

    internal long BeginRequest()
    {
        lock (_pending)
        {
            _pending.Add(++_lastSequenceNumber);
            return _lastSequenceNumber;
        }
    }

    /// <summary>
    /// Formats the deduplication header. It includes the lowest pending sequence number, so that the store can discard
    /// the cached results of earlier requests.
    /// </summary>
    internal string FormatHeader(long sequenceNumber)
    {
        lock (_pending)
        {
            return string.Create(CultureInfo.InvariantCulture, $"{clientId}/{sequenceNumber}/{_pending.Min}");
        }
    }

    internal void EndRequest(long sequenceNumber)
    {
        lock (_pending)
        {
            _pending.Remove(sequenceNumber);
        }
    }
}
