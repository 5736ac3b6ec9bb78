namespace PaxosStore.Api;

/// <summary>A client whose open requests are counted. It is thread-safe.</summary>
internal interface IPresentClient
{
    void AddOpenRequests(int count);

    void OnRequestEnded();
}

/// <summary>Counts one request or stream as open for its client, from its sign-in to its end.</summary>
internal sealed class Presence
{
    private static readonly object Ended = new();

    // Null, the client, or Ended. A stream can identify its client on another thread while it ends.
    private object? _state;

    /// <summary>A ZooKeeper client signs in on its open connection, and then counts only as that user.</summary>
    public void MoveTo(IPresentClient client)
    {
        var before = _state;
        if (before != client && before != Ended && Interlocked.CompareExchange(ref _state, client, before) == before)
        {
            client.AddOpenRequests(1);
            (before as IPresentClient)?.AddOpenRequests(-1);
        }
    }

    public void End()
    {
        if (Interlocked.Exchange(ref _state, Ended) is IPresentClient client)
        {
            client.OnRequestEnded();
            client.AddOpenRequests(-1);
        }
    }
}
