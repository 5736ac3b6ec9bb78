namespace PaxosStore.AkkaNet.Tests.Scenarios;

/// <summary>
/// Simulates an external resource that rejects stale fencing tokens and records the holders it accepted.
/// </summary>
internal sealed class FencedResource
{
    private readonly Lock _gate = new();
    private readonly List<Holder> _accepted = [];
    private int _rejected;

    public int Rejected => Volatile.Read(ref _rejected);

    /// <summary>The accepted holders in order, without immediate repetitions.</summary>
    public Holder[] Accepted
    {
        get
        {
            lock (_gate)
            {
                return [.. _accepted];
            }
        }
    }

    public void Write(Holder holder)
    {
        lock (_gate)
        {
            var last = _accepted.LastOrDefault();
            if (holder.Token < last?.Token)
            {
                _rejected++;
            }
            else if (holder != last)
            {
                _accepted.Add(holder);
            }
        }
    }

    /// <summary>
    /// Asserts that all accepted tokens are distinct. Lower tokens are rejected, so an old holder could write after a
    /// new one only if both had the same token.
    /// </summary>
    public void AssertNoOldHolderAfterANewOne() => Assert.Distinct(Accepted.Select(holder => holder.Token));
}

/// <summary>One incarnation of a singleton or an entity.</summary>
internal sealed record Holder(Address Node, long ActorUid, long Token);
