namespace PaxosStore.Node.Network.Transport;

/// <summary>
/// Bounds the inbound connections that have not completed their handshake. A new connection closes the oldest one, so
/// silent callers cannot lock out a member.
/// </summary>
internal sealed class PendingHandshakes
{
    public const int MaxCount = 64;

    private readonly Lock _gate = new();
    private readonly List<IDisposable> _connections = [];

    public void Add(IDisposable connection)
    {
        IDisposable? oldest = null;
        lock (_gate)
        {
            if (_connections.Count == MaxCount)
            {
                oldest = _connections[0];
                _connections.RemoveAt(0);
            }

            _connections.Add(connection);
        }

        oldest?.Dispose();
    }

    /// <summary>Stops tracking a connection. Returns false if it was evicted by a newer one.</summary>
    public bool Remove(IDisposable connection)
    {
        lock (_gate)
        {
            return _connections.Remove(connection);
        }
    }
}
