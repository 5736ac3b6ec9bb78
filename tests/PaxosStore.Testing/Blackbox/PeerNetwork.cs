using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Diagnostics;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// A TCP proxy between the members that applies fault rules to each direction of each link. Connections can break,
/// stall, slow down or damage bytes, but no data is lost within a connection.
/// </summary>
internal sealed class PeerNetwork : IDisposable
{
    private const int ChunkBytes = 16 * 1024;

    // The proxy reads on while a chunk waits. Otherwise the delays of the chunks would add up.
    private const int MaxChunks = 64;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(5);
    private readonly ConcurrentQueue<TcpProxy> _proxies = [];
    private readonly ConcurrentDictionary<TcpProxy.Connection, (MemberProcess, MemberProcess)> _connections = [];
    private readonly FaultCounts _counts;
    private Func<IReadOnlyList<MemberProcess>> _members = () => [];
    private ImmutableList<Imposed> _imposed = [];

    public PeerNetwork(FaultCounts counts) => _counts = counts;

    /// <summary>Sets the members that the network connects.</summary>
    public void Serve(Func<IReadOnlyList<MemberProcess>> members) => _members = members;

    /// <summary>Allocates ports for a new member and starts proxying its peer port.</summary>
    public MemberPorts NewPorts()
    {
        var peer = FreePorts.One();
        return new MemberPorts(FreePorts.One(), peer, Proxy(peer, member => member.Ports.Peer == peer));
    }

    /// <summary>Starts proxying a port of a member's process. Returns the port for the other members.</summary>
    public int Proxy(int port, Func<MemberProcess, bool> isOwner)
    {
        var advertised = FreePorts.One();
        _proxies.Enqueue(new TcpProxy(advertised, connection => ServeAsync(connection, port, isOwner)));
        return advertised;
    }

    /// <summary>
    /// Imposes a rule on everything that members matching <paramref name="from"/> send to members matching
    /// <paramref name="to"/>, until the result is disposed.
    /// </summary>
    public IDisposable Impose(LinkRule rule, Func<MemberProcess, bool> from, Func<MemberProcess, bool> to)
    {
        var imposed = new Imposed(this, rule, from, to);
        ImmutableInterlocked.Update(ref _imposed, l => l.Add(imposed));
        if (rule.Refused)
        {
            Break(from, to, reset: false);
        }

        return imposed;
    }

    /// <summary>Resets or closes all connections between two groups of members. Returns their number.</summary>
    public int Break(Func<MemberProcess, bool> from, Func<MemberProcess, bool> to, bool reset)
    {
        var broken = 0;
        foreach (var (connection, (caller, callee)) in _connections.ToArray())
        {
            if ((from(caller) && to(callee)) || (from(callee) && to(caller)))
            {
                connection.Close(reset);
                broken++;
            }
        }

        _counts.Add(reset ? "connections reset" : "connections cut", broken);
        return broken;
    }

    public void Dispose()
    {
        foreach (var proxy in _proxies)
        {
            proxy.Dispose();
        }
    }

    private LinkRule RuleFor(MemberProcess from, MemberProcess to) =>
        Volatile
            .Read(ref _imposed)
            .Where(i => i.From(from) && i.To(to))
            .Aggregate(default(LinkRule), (sum, i) => sum + i.Rule);

    /// <summary>
    /// Proxies one connection. If the calling member cannot be identified, closes the connection so that the member
    /// retries.
    /// </summary>
    private async Task ServeAsync(TcpProxy.Connection connection, int port, Func<MemberProcess, bool> isOwner)
    {
        var members = _members();
        var callee = members.FirstOrDefault(isOwner);
        var caller = SocketOwners.Of(connection.ClientPort, members);
        if (caller is null || callee is null)
        {
            _counts.Add("connections of unknown origin", 1);
            return;
        }

        if (RuleFor(caller, callee).Refused || RuleFor(callee, caller).Refused)
        {
            _counts.Add("connections refused", 1);
            return;
        }

        await connection.ConnectAsync("127.0.0.1", port);
        _connections[connection] = (caller, callee);
        bool? isGreeting = null;
        await connection.RelayAsync(ChunkBytes, MaxChunks, ForwardAsync);
        _connections.TryRemove(connection, out _);

        async Task ForwardAsync(TcpProxy.Chunk chunk)
        {
            var (from, to) = chunk.IsAnswer ? (callee, caller) : (caller, callee);
            await ApplyRuleAsync(chunk, from, to, connection.Closed);
            isGreeting ??= LinkDamage.IsGreeting(chunk.Bytes);
            RuleFor(from, to).Damage?.Apply(chunk.Bytes, isGreeting.Value);
            await connection.SendAsync(chunk);
        }
    }

    /// <summary>Applies the link's delay, stall and bandwidth limit to a chunk.</summary>
    private async Task ApplyRuleAsync(TcpProxy.Chunk chunk, MemberProcess from, MemberProcess to, CancellationToken end)
    {
        var delay = RuleFor(from, to).Delay;
        if (delay > TimeSpan.Zero)
        {
            _counts.Add("messages delayed", 1);
            var remaining = delay - Stopwatch.GetElapsedTime(chunk.ReceivedAt);
            await Task.Delay(remaining > TimeSpan.Zero ? remaining : TimeSpan.Zero, end);
        }

        var rule = RuleFor(from, to);
        if (rule.Stalled)
        {
            _counts.Add("messages stalled", 1);
        }

        while (RuleFor(from, to).Stalled)
        {
            await Task.Delay(PollInterval, end);
        }

        if (rule.BytesPerSecond > 0)
        {
            _counts.Add("messages slowed", 1);
            await Task.Delay(TimeSpan.FromSeconds((double)chunk.Bytes.Length / rule.BytesPerSecond), end);
        }
    }

    private sealed class Imposed(
        PeerNetwork network,
        LinkRule rule,
        Func<MemberProcess, bool> from,
        Func<MemberProcess, bool> to
    ) : IDisposable
    {
        public LinkRule Rule => rule;

        public Func<MemberProcess, bool> From => from;

        public Func<MemberProcess, bool> To => to;

        public void Dispose() => ImmutableInterlocked.Update(ref network._imposed, l => l.Remove(this));
    }
}
