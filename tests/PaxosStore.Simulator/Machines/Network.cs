using PaxosStore.Consensus;

namespace PaxosStore.Simulator;

/// <summary>The network between nodes: cuts links, and queues, delays, loses and duplicates messages.</summary>
internal sealed class Network(Plan plan, Counters counters)
{
    private const long HealedBandwidth = 1_000_000;

    private readonly SplitMix _random = new(Plan.Mix(plan.Seed, 2));
    private readonly int[,] _cuts = new int[plan.Nodes, plan.Nodes];
    private readonly long[] _slow = plan.Delays?.ToArray() ?? new long[plan.Nodes];
    private readonly long[]? _bandwidths = plan.Bandwidths?.ToArray();
    private readonly Link?[,] _links = new Link[plan.Nodes, plan.Nodes];
    private readonly long[] _stalledUntil = new long[plan.Nodes];
    private bool _faultsStopped;

    public bool HasBandwidth => _bandwidths is not null;

    /// <summary>Returns the links that a fault cuts, as a bit mask: bit from × nodes + to.</summary>
    public ulong Links(Fault fault, int node)
    {
        ulong mask = 0;
        for (var from = 0; from < plan.Nodes; from++)
        {
            for (var to = 0; to < plan.Nodes; to++)
            {
                var cut =
                    from != to
                    && fault.Kind switch
                    {
                        FaultKind.Isolate => from == node || to == node,
                        FaultKind.Mute => from == node,
                        FaultKind.Deafen => to == node,
                        FaultKind.CutLink => (from == node && to == fault.Peer) || (from == fault.Peer && to == node),
                        FaultKind.CutOneWay => from == node && to == fault.Peer,
                        FaultKind.Corner => (from == node || from == (node + 1) % plan.Voters)
                            != (to == node || to == (node + 1) % plan.Voters),
                        FaultKind.Split => fault.Group!.Contains(from) != fault.Group!.Contains(to),
                        _ => false,
                    };
                if (cut)
                {
                    mask |= 1UL << ((from * plan.Nodes) + to);
                }
            }
        }

        return mask;
    }

    public void Cut(ulong links, int by)
    {
        for (var bit = 0; bit < plan.Nodes * plan.Nodes; bit++)
        {
            if ((links & (1UL << bit)) != 0)
            {
                _cuts[bit / plan.Nodes, bit % plan.Nodes] += by;
            }
        }
    }

    public bool IsCutAnywhere(int node) =>
        Enumerable.Range(0, plan.Nodes).Any(other => _cuts[node, other] > 0 || _cuts[other, node] > 0);

    /// <summary>Heals all links and stops random faults. Links can still be cut or slowed explicitly.</summary>
    public void StopFaults()
    {
        _faultsStopped = true;
        Array.Clear(_cuts);
        _bandwidths.AsSpan().Fill(HealedBandwidth);
    }

    public void Slow(int node, long by) => _slow[node] += by;

    /// <summary>Holds a node's new messages, in both directions, until a time. It needs a bandwidth.</summary>
    public void Stall(int node, long until) => _stalledUntil[node] = until;

    public void DivideBandwidth(int node, int divisor) => _bandwidths![node] /= divisor;

    /// <summary>Ends the connections of a node, with the messages that wait for them.</summary>
    public void Disconnect(int node)
    {
        for (var other = 0; other < plan.Nodes; other++)
        {
            _links[node, other] = _links[other, node] = null;
        }
    }

    /// <summary>Sends over a link with a bandwidth. Returns the arrival time and the size of its queue.</summary>
    public (long Arrival, long QueuedBytes) Transmit(int from, int to, bool isOrdered, int bytes, long delay, long now)
    {
        var link = _links[from, to] ??= new Link();
        delay += Math.Max(0, Math.Max(_stalledUntil[from], _stalledUntil[to]) - now);
        var arrival = isOrdered
            ? link.SendOrdered(now, delay, bytes, Math.Min(_bandwidths![from], _bandwidths[to]))
            : link.SendUnordered(now, delay);
        return (arrival, isOrdered ? link.QueuedBytes : 0);
    }

    /// <summary>
    /// Writes the delays (in microseconds) after which a message arrives, and returns how often it arrives: 0 to 2
    /// times.
    /// </summary>
    public int Route(int from, int to, Span<long> delays)
    {
        counters.Messages++;
        var fate = _random.NextUnit();
        var delay = DrawDelay();
        if (_cuts[from, to] > 0)
        {
            counters.Cut++;
            return 0;
        }

        if (!_faultsStopped && fate < plan.Drop)
        {
            counters.Dropped++;
            return 0;
        }

        delays[0] = delay + _slow[from] + _slow[to];
        if (_faultsStopped || fate < 1 - plan.Duplicate)
        {
            return 1;
        }

        counters.Duplicated++;
        delays[1] = delays[0] + DrawDelay() + (_random.Below(2) * DrawExponential(plan.TailMean));
        return 2;
    }

    private long DrawDelay()
    {
        var delay = 50 + DrawExponential(plan.DelayMean);
        if (_faultsStopped || HasBandwidth || plan.Tail == 0 || _random.NextUnit() >= plan.Tail)
        {
            return delay;
        }

        counters.Late++;
        return delay + DrawExponential(plan.TailMean);
    }

    private long DrawExponential(long mean) => (long)(-Math.Log(1 - _random.NextUnit()) * mean);
}
