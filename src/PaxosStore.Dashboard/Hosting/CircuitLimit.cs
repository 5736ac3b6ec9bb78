using PaxosStore.Kv.Memory;

namespace PaxosStore.Dashboard.Hosting;

/// <summary>Limits the open pages, each of which keeps a Blazor circuit in the member's memory.</summary>
internal sealed class CircuitLimit
{
    public const int MaxCircuits = 64;

    private readonly Lock _lock = new();
    private readonly List<string> _callers = [];

    /// <param name="caller">The user, or else the client's address.</param>
    public bool HasCapacity(string caller)
    {
        lock (_lock)
        {
            return Fairness.Admits(_callers.Count(other => other == caller), MaxCircuits - _callers.Count);
        }
    }

    public bool TryAcquire(string caller)
    {
        lock (_lock)
        {
            if (!HasCapacity(caller))
            {
                return false;
            }

            _callers.Add(caller);
            return true;
        }
    }

    public void Release(string caller)
    {
        lock (_lock)
        {
            _callers.Remove(caller);
        }
    }
}
