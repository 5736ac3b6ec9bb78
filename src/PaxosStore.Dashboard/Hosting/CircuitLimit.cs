namespace PaxosStore.Dashboard.Hosting;

/// <summary>Limits the open pages, each of which keeps a Blazor circuit in the member's memory.</summary>
internal sealed class CircuitLimit
{
    public const int MaxCircuits = 64;
    public const int MaxCircuitsPerUser = 16;

    private readonly Lock _lock = new();
    private readonly List<string?> _users = [];

    /// <param name="user">The user, or null while authentication is disabled.</param>
    public bool HasRoom(string? user)
    {
        lock (_lock)
        {
            return _users.Count < MaxCircuits
                && (user is null || _users.Count(other => other == user) < MaxCircuitsPerUser);
        }
    }

    public bool TryAcquire(string? user)
    {
        lock (_lock)
        {
            if (!HasRoom(user))
            {
                return false;
            }

            _users.Add(user);
            return true;
        }
    }

    public void Release(string? user)
    {
        lock (_lock)
        {
            _users.Remove(user);
        }
    }
}
