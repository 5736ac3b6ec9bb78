using System.Buffers.Binary;
using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>A closed-loop ZooKeeper client that uses its own znode. Any error aborts the benchmark.</summary>
internal sealed class ZooKeeperLoad(string path) : IDisposable
{
    public static readonly IReadOnlyList<int> Ports = [2181, 22181, 32181];

    private static readonly byte[] Value = new byte[256];

    private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)
    {
        NoDelay = true,
    };
    private readonly JuteWriter _request = new();
    private readonly byte[] _reply = new byte[1024];
    private int _xid;

    /// <summary>
    /// Runs a workload. A single client measures each server for a third of the time, because the leader responds
    /// faster than a follower.
    /// </summary>
    public static async Task<Sample> RunAsync(LoadShape shape, TimeSpan measured, BenchmarkCluster system)
    {
        var latencies = new List<double>();
        var turns = shape.Clients < Ports.Count ? Ports.Count : 1;
        for (var turn = 0; turn < turns; turn++)
        {
            var clients = new ZooKeeperLoad[shape.Clients];
            await Parallel.ForAsync(
                0,
                clients.Length,
                new ParallelOptions { MaxDegreeOfParallelism = 30 },
                async (i, _) =>
                {
                    clients[i] = new ZooKeeperLoad($"/{Guid.NewGuid():N}"[..17]);
                    await clients[i].ConnectAsync(Ports[(i + turn) % Ports.Count]);
                }
            );
            var stopwatch = Stopwatch.StartNew();
            var results = await Task.WhenAll(
                clients.Select(c =>
                    c.LoopAsync(shape.Operation, stopwatch, Load.WarmUp / turns, (Load.WarmUp + measured) / turns)
                )
            );
            latencies.AddRange(results.SelectMany(result => result));
            Array.ForEach(clients, client => client.Dispose());
        }

        double[] sorted = [.. latencies.Order()];
        return new Sample(
            sorted.Length / measured.TotalSeconds,
            Load.At(sorted, 0.5),
            Load.At(sorted, 0.99),
            0,
            system.ResidentMegabytes()
        );
    }

    public static async Task WaitServingAsync()
    {
        var stopwatch = Stopwatch.StartNew();
        var serving = 0;
        while (serving < Ports.Count)
        {
            using var client = new ZooKeeperLoad($"/{Guid.NewGuid():N}");
            try
            {
                await client.ConnectAsync(Ports[serving]).WaitAsync(TimeSpan.FromSeconds(5));
                serving++;
            }
            catch (Exception e)
                when (e is SocketException or InvalidOperationException or TimeoutException
                    && stopwatch.Elapsed < TimeSpan.FromSeconds(60)
                )
            {
                await Task.Delay(200);
            }
        }
    }

    public void Dispose() => _socket.Dispose();

    private async Task ConnectAsync(int port)
    {
        await _socket.ConnectAsync(IPAddress.Loopback, port);
        await ExchangeAsync(_request.Begin().Int(0).Long(0).Int(30_000).Long(0).Buffer(new byte[16]));
        await AskAsync(Create(path, CreateMode.Persistent));
    }

    private async Task<List<double>> LoopAsync(string operation, Stopwatch stopwatch, TimeSpan start, TimeSpan end)
    {
        await Task.Yield();
        var latencies = new List<double>();
        for (var began = stopwatch.Elapsed; began < end; began = stopwatch.Elapsed)
        {
            await AskAsync(Request(operation));
            if (operation == "multi" && IntAt(20) != (int)OpCode.Check)
            {
                throw new InvalidOperationException("a multi failed");
            }

            if (began >= start)
            {
                latencies.Add((stopwatch.Elapsed - began).TotalMilliseconds);
            }
        }

        await AskAsync(Begin(OpCode.CloseSession));
        return latencies;
    }

    private JuteWriter Request(string operation) =>
        operation switch
        {
            "create" => Create(path + "/n", CreateMode.Sequential),
            "getData" => Begin(OpCode.GetData).Text(path).Bool(false),
            "setData" => Begin(OpCode.SetData).Text(path).Buffer(Value).Int(-1),
            "multi" => Begin(OpCode.Multi)
                .Int((int)OpCode.Check)
                .Bool(false)
                .Int(-1)
                .Text(path)
                .Int(-1)
                .Int((int)OpCode.SetData)
                .Bool(false)
                .Int(-1)
                .Text(path)
                .Buffer(Value)
                .Int(-1)
                .Int((int)OpCode.SetData)
                .Bool(false)
                .Int(-1)
                .Text(path)
                .Buffer(Value)
                .Int(-1)
                .Int(-1)
                .Bool(true)
                .Int(-1),
            _ => throw new ArgumentException($"unknown operation {operation}"),
        };

    private JuteWriter Create(string name, CreateMode mode) =>
        Begin(OpCode.Create).Text(name).Buffer(Value).Acl(ZnodeAcl.Open).Int((int)mode);

    private JuteWriter Begin(OpCode type) => _request.Begin().Int(++_xid).Int((int)type);

    private async ValueTask AskAsync(JuteWriter request)
    {
        await ExchangeAsync(request);
        if (IntAt(4) != _xid || IntAt(16) != 0)
        {
            throw new InvalidOperationException($"request {_xid} got reply {IntAt(4)} with error {IntAt(16)}");
        }
    }

    private async ValueTask ExchangeAsync(JuteWriter request)
    {
        request.End();
        await _socket.SendAsync(request.Written);
        request.Clear();
        for (var length = 0; length < 4 || length < 4 + IntAt(0); )
        {
            length += await _socket.ReceiveAsync(_reply.AsMemory(length)) is > 0 and var read
                ? read
                : throw new InvalidOperationException("a server closed the connection");
        }
    }

    private int IntAt(int offset) => BinaryPrimitives.ReadInt32BigEndian(_reply.AsSpan(offset));
}
