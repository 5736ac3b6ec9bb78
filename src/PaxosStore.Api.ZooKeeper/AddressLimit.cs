using System.Net;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>Limits the open connections of each client address. A limit of 0 allows any number.</summary>
internal sealed class AddressLimit(int maxConnections)
{
    private readonly Lock _gate = new();
    private readonly Dictionary<IPAddress, int> _counts = [];

    public bool TryAcquire(IPAddress address)
    {
        lock (_gate)
        {
            var count = _counts.GetValueOrDefault(address);
            if (maxConnections > 0 && count >= maxConnections)
            {
                return false;
            }

            _counts[address] = count + 1;
            return true;
        }
    }

    public void Release(IPAddress address)
    {
        lock (_gate)
        {
            if (--_counts[address] == 0)
            {
                _counts.Remove(address);
            }
        }
    }
}
