using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Net;
using System.Net.Sockets;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// A TCP proxy between the members that applies fault rules to each direction of each link. Connections can break,
/// stall or slow down, but no data is lost or changed within a connection.
/// </summary>
internal sealed class PeerNetwork : IDisposable
{
    private readonly CancellationTokenSource _end = new();
    private readonly List<TcpListener> _listeners = [];
    private readonly ConcurrentDictionary<ProxiedConnection, bool> _connections = [];
    private readonly Lock _gate = new();
    private readonly FaultCounts _counts;
    private Func<IReadOnlyList<MemberProcess>> _members = () => [];
    private ImmutableList<Imposed> _imposed = [];

    public PeerNetwork(FaultCounts counts) => _counts = counts;

    /// <summary>Sets the members that the network connects.</summary>
    public void Serve(Func<IReadOnlyList<MemberProcess>> members) => _members = members;

    /// <summary>Allocates ports for a new member and starts proxying its peer port.</summary>
    public MemberPorts NewPorts()
    {
        var ports = new MemberPorts(FreePorts.One(), FreePorts.One(), FreePorts.One());
        var listener = new TcpListener(IPAddress.Loopback, ports.Advertised);
        listener.Start();
        lock (_gate)
        {
            _listeners.Add(listener);
        }

        _ = AcceptAsync(listener, ports.Peer);
        return ports;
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
        foreach (
            var connection in _connections.Keys.Where(c =>
                (from(c.Caller) && to(c.Callee)) || (from(c.Callee) && to(c.Caller))
            )
        )
        {
            connection.Close(reset);
            broken++;
        }

        _counts.Add(reset ? "connections reset" : "connections cut", broken);
        return broken;
    }

    public void Dispose()
    {
        _end.Cancel();
        lock (_gate)
        {
            _listeners.ForEach(l => l.Stop());
        }

        foreach (var connection in _connections.Keys)
        {
            connection.Close(reset: true);
        }

        _end.Dispose();
    }

    internal LinkRule RuleFor(MemberProcess from, MemberProcess to) =>
        Volatile
            .Read(ref _imposed)
            .Where(i => i.From(from) && i.To(to))
            .Aggregate(default(LinkRule), (sum, i) => sum + i.Rule);

    private async Task AcceptAsync(TcpListener listener, int port)
    {
        while (!_end.IsCancellationRequested)
        {
            Socket socket;
            try
            {
                socket = await listener.AcceptSocketAsync(_end.Token);
            }
            catch (Exception e) when (e is OperationCanceledException or SocketException or ObjectDisposedException)
            {
                return;
            }

            _ = Task.Run(() => ForwardAsync(socket, port));
        }
    }

    /// <summary>
    /// Proxies one connection. If the calling member cannot be identified, closes the connection so that the member
    /// retries.
    /// </summary>
    private async Task ForwardAsync(Socket socket, int port)
    {
        using var incoming = socket;
        var members = _members();
        var callee = members.FirstOrDefault(n => n.Ports.Peer == port);
        var caller = SocketOwners.Of(((IPEndPoint)incoming.RemoteEndPoint!).Port, members);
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

        using var outgoing = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        incoming.NoDelay = true;
        try
        {
            await outgoing.ConnectAsync(IPAddress.Loopback, port, _end.Token);
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException)
        {
            return; // the member is down; the caller sees its connection end
        }

        using var connection = new ProxiedConnection(this, _counts, caller, callee, incoming, outgoing);
        _connections[connection] = true;
        await connection.RunAsync();
        _connections.TryRemove(connection, out _);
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
