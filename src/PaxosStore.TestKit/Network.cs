using System.Diagnostics.CodeAnalysis;
using System.Net;
using System.Net.Sockets;

namespace PaxosStore.TestKit;

/// <summary>A port that somebody dials.</summary>
/// <param name="Node">The node that listens there; null for the temporary store or another program.</param>
/// <param name="Host">The host that really listens.</param>
/// <param name="Port">The port that really listens.</param>
/// <param name="IsStore">Whether the port belongs to a member of the store.</param>
internal sealed record Destination(ApplicationNode? Node, string Host, int Port, bool IsStore);

/// <summary>
/// The network of one scenario. It relays each TCP connection that a node opens, and so decides what gets through.
/// </summary>
/// <remarks>
/// A cut loses no data, because TCP would send lost packets again: bytes, and the end of a connection, wait until the
/// cut ends. A new connection is neither accepted nor refused meanwhile.
/// </remarks>
internal sealed class Network : IDisposable
{
    private const int BufferBytes = 16 << 10;

    private readonly Lock _gate = new();
    private readonly HashSet<(RoleName From, RoleName To)> _cuts = [];
    private readonly HashSet<RoleName> _cutOffFromStore = [];

    [SuppressMessage("Usage", "CA2213", Justification = "The token stays in use after disposal, and owns no timer.")]
    private readonly CancellationTokenSource _closed = new();
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public static bool IsEndOfConnection(Exception e) =>
        e is SocketException or OperationCanceledException or ObjectDisposedException;

    public void Cut(IEnumerable<(RoleName From, RoleName To)> links) => Change(() => _cuts.UnionWith(links));

    public void Restore(IEnumerable<(RoleName From, RoleName To)> links) => Change(() => _cuts.ExceptWith(links));

    public void RestoreAll() => Change(_cuts.Clear);

    public void CutOffFromStore(IEnumerable<RoleName> nodes) => Change(() => _cutOffFromStore.UnionWith(nodes));

    public void ReconnectToStore(IEnumerable<RoleName> nodes) => Change(() => _cutOffFromStore.ExceptWith(nodes));

    public void Dispose() => _closed.Cancel();

    /// <summary>Opens a connection.</summary>
    /// <param name="caller">The life that dials; null for the scenario itself, which no cut affects.</param>
    /// <param name="destination">The dialed port.</param>
    /// <param name="cancellation">Ends the wait for a link that is cut.</param>
    /// <exception cref="SocketException">Nobody listens there.</exception>
    public async Task<Socket> ConnectAsync(NodeHost? caller, Destination destination, CancellationToken cancellation)
    {
        var port = await OpenRelayAsync(caller, destination, cancellation);
        return await DialAsync(NodeHost.Hostname, port, cancellation);
    }

    /// <summary>Connects to a destination, and returns a loopback port that continues this one connection.</summary>
    /// <inheritdoc cref="ConnectAsync"/>
    public async Task<int> OpenRelayAsync(NodeHost? caller, Destination destination, CancellationToken cancellation)
    {
        var callee = await ReachAsync(caller, destination, cancellation);
        var listener = new TcpListener(IPAddress.Loopback, port: 0);
        listener.Start();
        var port = ((IPEndPoint)listener.LocalEndpoint).Port;
        _ = AcceptAsync();
        return port;

        async Task AcceptAsync()
        {
            try
            {
                Socket accepted;
                using (listener)
                {
                    accepted = await listener.AcceptSocketAsync(_closed.Token);
                }

                await RelayAsync(caller, accepted, destination, callee);
            }
            catch (Exception e) when (IsEndOfConnection(e))
            {
                callee.Socket.Dispose();
            }
        }
    }

    /// <summary>Continues a connection that a node has already opened, and closes it afterward.</summary>
    public async Task ForwardAsync(NodeHost caller, Socket accepted, Destination destination)
    {
        try
        {
            await RelayAsync(caller, accepted, destination, await ReachAsync(caller, destination, caller.Killed));
        }
        catch (Exception e) when (IsEndOfConnection(e))
        {
            accepted.Dispose();
        }
    }

    private static async Task<Socket> DialAsync(string host, int port, CancellationToken cancellation)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            await socket.ConnectAsync(host, port, cancellation);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    private async Task<End> ReachAsync(NodeHost? caller, Destination destination, CancellationToken cancellation)
    {
        await PassAsync(
            () => IsCut(caller, destination, isAnswer: false) || IsCut(caller, destination, isAnswer: true),
            cancellation
        );

        // A crashed node's threads and ports live on for a moment, but must reach nobody and answer nobody.
        var killed = destination.Node?.Host?.Killed ?? CancellationToken.None;
        if (killed.IsCancellationRequested || caller is { Killed.IsCancellationRequested: true })
        {
            throw new SocketException((int)SocketError.ConnectionRefused);
        }

        return new End(await DialAsync(destination.Host, destination.Port, cancellation), killed);
    }

    private async Task RelayAsync(NodeHost? caller, Socket accepted, Destination destination, End callee)
    {
        using (accepted)
        using (callee.Socket)
        {
            accepted.NoDelay = true;
            var near = new End(accepted, caller?.Killed ?? CancellationToken.None);
            await Task.WhenAll(
                CopyAsync(near, callee, () => IsCut(caller, destination, isAnswer: false)),
                CopyAsync(callee, near, () => IsCut(caller, destination, isAnswer: true))
            );
        }
    }

    private async Task CopyAsync(End source, End target, Func<bool> isCut)
    {
        using var crash = source.Killed.Register(source.Socket.Dispose);
        var buffer = new byte[BufferBytes];
        try
        {
            while (await source.Socket.ReceiveAsync(buffer, _closed.Token) is > 0 and var count)
            {
                // The crash may not have closed this socket yet, and the node must send no last message.
                source.Killed.ThrowIfCancellationRequested();
                await PassAsync(isCut, CancellationToken.None);
                await target.Socket.SendAsync(buffer.AsMemory(0, count), _closed.Token);
            }
        }
        catch (Exception e) when (IsEndOfConnection(e))
        {
            // An error ends the connection like a normal close.
        }

        await PassAsync(isCut, CancellationToken.None);
        target.Socket.Shutdown(SocketShutdown.Send);
    }

    /// <summary>The caller holds the lock.</summary>
    private bool IsCut(NodeHost? caller, Destination destination, bool isAnswer)
    {
        if (caller is null || caller.Node == destination.Node)
        {
            return false;
        }

        var from = caller.Node.Role;
        if (destination.Node is not { Role: var to })
        {
            return destination.IsStore && _cutOffFromStore.Contains(from);
        }

        return _cuts.Contains(isAnswer ? (to, from) : (from, to))
            || (destination.IsStore && _cutOffFromStore.Overlaps([from, to]));
    }

    private async Task PassAsync(Func<bool> isCut, CancellationToken cancellation)
    {
        while (true)
        {
            Task changed;
            lock (_gate)
            {
                if (!isCut())
                {
                    return;
                }

                changed = _changed.Task;
            }

            await changed.WaitAsync(_closed.Token).WaitAsync(cancellation);
        }
    }

    private void Change(Action change)
    {
        lock (_gate)
        {
            change();
            _changed.SetResult();
            _changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        }
    }

    /// <summary>The relay's socket to one side of a connection, and the crash of that side.</summary>
    private sealed record End(Socket Socket, CancellationToken Killed);
}
