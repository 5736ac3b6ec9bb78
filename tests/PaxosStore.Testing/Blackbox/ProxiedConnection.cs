using System.Net.Sockets;
using System.Threading.Channels;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// Proxies one connection between two members. Each direction has a short queue of data that is waiting to be
/// forwarded.
/// </summary>
internal sealed class ProxiedConnection(
    PeerNetwork network,
    FaultCounts counts,
    MemberProcess caller,
    MemberProcess callee,
    Socket incoming,
    Socket outgoing
) : IDisposable
{
    private const int ChunkBytes = 16 * 1024;
    private const int Queue = 64;
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(5);
    private readonly CancellationTokenSource _closed = new();

    /// <summary>Gets the member that opened the connection.</summary>
    public MemberProcess Caller => caller;

    /// <summary>Gets the member that accepted the connection.</summary>
    public MemberProcess Callee => callee;

    /// <summary>Forwards data until one side closes the connection.</summary>
    public async Task RunAsync()
    {
        Task[] directions =
        [
            ForwardAsync(incoming, outgoing, caller, callee),
            ForwardAsync(outgoing, incoming, callee, caller),
        ];
        await Task.WhenAny(directions);
        Close(reset: false);
        await Task.WhenAll(directions);
    }

    /// <summary>Closes both sides. A reset discards in-flight data and causes a socket error on both members.</summary>
    public void Close(bool reset)
    {
        if (_closed.IsCancellationRequested)
        {
            return;
        }

        _closed.Cancel();
        foreach (var socket in (Socket[])[incoming, outgoing])
        {
            socket.Close(reset ? 0 : 1);
        }
    }

    public void Dispose() => _closed.Dispose();

    private async Task ForwardAsync(Socket from, Socket to, MemberProcess sender, MemberProcess receiver)
    {
        var queue = Channel.CreateBounded<(byte[] Bytes, long Due)>(Queue);
        var reading = ReadAsync(from, queue.Writer, sender, receiver);
        try
        {
            await foreach (var (bytes, due) in queue.Reader.ReadAllAsync(_closed.Token))
            {
                await ApplyRuleAsync(bytes.Length, due, sender, receiver);
                await to.SendAsync(bytes, _closed.Token);
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            Close(reset: false); // the members notice the end themselves
        }

        await reading;
    }

    private async Task ReadAsync(
        Socket from,
        ChannelWriter<(byte[] Bytes, long Due)> queue,
        MemberProcess sender,
        MemberProcess receiver
    )
    {
        var buffer = new byte[ChunkBytes];
        try
        {
            while (await from.ReceiveAsync(buffer, _closed.Token) is var count and > 0)
            {
                var delay = network.RuleFor(sender, receiver).Delay;
                if (delay > TimeSpan.Zero)
                {
                    counts.Add("messages delayed", 1);
                }

                await queue.WriteAsync(
                    (buffer[..count], HistoryRecorder.Now + (long)delay.TotalNanoseconds),
                    _closed.Token
                );
            }
        }
        catch (Exception e) when (e is SocketException or OperationCanceledException or ObjectDisposedException)
        {
            // RunAsync closes the connection.
        }

        queue.TryComplete();
    }

    /// <summary>Applies the link's delay, stall and bandwidth limit to a chunk.</summary>
    private async Task ApplyRuleAsync(int bytes, long due, MemberProcess sender, MemberProcess receiver)
    {
        if (due - HistoryRecorder.Now is var wait and > 0)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(wait / 1e6), _closed.Token);
        }

        var rule = network.RuleFor(sender, receiver);
        if (rule.Stalled)
        {
            counts.Add("messages stalled", 1);
        }

        while (network.RuleFor(sender, receiver).Stalled)
        {
            await Task.Delay(PollInterval, _closed.Token);
        }

        if (rule.BytesPerSecond > 0)
        {
            counts.Add("messages slowed", 1);
            await Task.Delay(TimeSpan.FromSeconds((double)bytes / rule.BytesPerSecond), _closed.Token);
        }
    }
}
