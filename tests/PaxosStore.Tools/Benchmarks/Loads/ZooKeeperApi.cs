using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>Loads for ZooKeeper's protocol. Each client has its own session and znode.</summary>
internal sealed class ZooKeeperApi : ClientApi
{
    private static readonly byte[] Value = CreateValue(ValueBytes);

    public override IReadOnlyList<string> Operations { get; } = ["getData", "setData", "multi", "create"];

    public override Task ProbeAsync(MemberPlan member) => OpenAndCloseSessionAsync(member.ClientPort);

    public override async Task<bool> IsLeaderAsync(MemberPlan member)
    {
        using var timeout = new CancellationTokenSource(Timeout);
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, member.ClientPort, timeout.Token);
        await client.GetStream().WriteAsync("srvr"u8.ToArray(), timeout.Token);
        using var reader = new StreamReader(client.GetStream());
        return (await reader.ReadToEndAsync(timeout.Token)).Contains("Mode: leader", StringComparison.Ordinal);
    }

    public override async Task HoldLeaseAsync(int port, PeriodicTimer renewals)
    {
        using var session = new Session(port);
        await session.ConnectAsync().WaitAsync(Timeout);
        while (await renewals.WaitForNextTickAsync())
        {
            await session.SendAsync("getData").AsTask().WaitAsync(Timeout);
        }

        await session.CloseAsync().WaitAsync(Timeout);
    }

    public override IClients CreateClients(Load load, int[] ports) => new Clients(load, ports);

    private static async Task OpenAndCloseSessionAsync(int port)
    {
        // A ZooKeeper server that is starting may accept a connection and never answer.
        var timeout = TimeSpan.FromSeconds(2);
        using var session = new Session(port);
        await session.ConnectAsync().WaitAsync(timeout);
        await session.CloseAsync().WaitAsync(timeout);
    }

    private sealed class Clients(Load load, int[] ports) : IClients
    {
        private readonly Session[] _sessions =
        [
            .. Enumerable.Range(0, load.Clients).Select(i => new Session(ports[i % ports.Length])),
        ];
        private readonly PeriodicTimer _stallTimer = new(TimeSpan.FromMilliseconds(100));

        public Task ConnectAsync()
        {
            _ = ResolveStallsAsync();

            // More attempts at once would overflow ZooKeeper's listen backlog of 50.
            return Parallel.ForEachAsync(
                _sessions,
                new ParallelOptions { MaxDegreeOfParallelism = 45 },
                async (session, _) => await session.ConnectAsync()
            );
        }

        public ValueTask SendAsync(int client) => _sessions[client].SendAsync(load.Operation);

        public Task CloseAsync() => Task.WhenAll(_sessions.Select(session => session.CloseAsync()));

        public void Dispose()
        {
            _stallTimer.Dispose();
            Array.ForEach(_sessions, session => session.Dispose());
        }

        /// <summary>
        /// Commits a write whenever no client makes progress. ZooKeeper 3.8.0 can withhold a reply until the next
        /// request or commit arrives (ZOOKEEPER-4537).
        /// </summary>
        private async Task ResolveStallsAsync()
        {
            var previous = -1L;
            while (await _stallTimer.WaitForNextTickAsync())
            {
                var requests = _sessions.Sum(session => (long)session.Xid);
                if (requests == previous)
                {
                    // The clients report a server that stays silent.
                    await OpenAndCloseSessionAsync(ports[0]).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                }

                previous = requests;
            }
        }
    }

    private sealed class Session(int port) : IDisposable
    {
        private const int XidOffset = 4;
        private const int ErrorOffset = 16;
        private const int BodyOffset = 20;
        private const int AnyVersion = -1;

        private readonly string _path = $"/{Guid.NewGuid():N}"[..17];
        private readonly Socket _socket = new(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp)
        {
            NoDelay = true,
        };
        private readonly JuteWriter _request = new();
        private readonly byte[] _reply = new byte[1024];

        /// <summary>Gets the number of the latest request.</summary>
        public int Xid { get; private set; }

        public async Task ConnectAsync()
        {
            await _socket.ConnectAsync(IPAddress.Loopback, port);
            await ExchangeAsync(_request.Begin().Int(0).Long(0).Int(30_000).Long(0).Buffer(new byte[16]));
            await AskAsync(Create(_path, CreateMode.Persistent));
        }

        public async ValueTask SendAsync(string operation)
        {
            await AskAsync(
                operation switch
                {
                    "create" => Create(_path + "/n", CreateMode.Sequential),
                    "getData" => Begin(OpCode.GetData).Text(_path).Bool(false),
                    "setData" => Begin(OpCode.SetData).Text(_path).Buffer(Value).Int(AnyVersion),
                    _ => Multi(),
                }
            );
            if (operation == "multi" && IntAt(BodyOffset) != (int)OpCode.Check)
            {
                throw new InvalidOperationException("a multi failed");
            }
        }

        public async Task CloseAsync() => await AskAsync(Begin(OpCode.CloseSession));

        public void Dispose() => _socket.Dispose();

        private JuteWriter Multi()
        {
            JuteWriter Header(int type, bool done = false) => _request.Int(type).Bool(done).Int(-1);
            Begin(OpCode.Multi);
            Header((int)OpCode.Check).Text(_path).Int(AnyVersion);
            Header((int)OpCode.SetData).Text(_path).Buffer(Value).Int(AnyVersion);
            Header((int)OpCode.SetData).Text(_path).Buffer(Value).Int(AnyVersion);
            return Header(-1, done: true);
        }

        private JuteWriter Create(string path, CreateMode mode) =>
            Begin(OpCode.Create).Text(path).Buffer(Value).Acl(ZnodeAcl.Open).Int((int)mode);

        private JuteWriter Begin(OpCode type) => _request.Begin().Int(++Xid).Int((int)type);

        private async ValueTask AskAsync(JuteWriter request)
        {
            await ExchangeAsync(request);
            if (IntAt(XidOffset) != Xid || IntAt(ErrorOffset) != 0)
            {
                throw new InvalidOperationException(
                    $"request {Xid} got reply {IntAt(XidOffset)} with error {IntAt(ErrorOffset)}"
                );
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
                    : throw new IOException("the server closed the connection");
            }
        }

        private int IntAt(int offset) => BinaryPrimitives.ReadInt32BigEndian(_reply.AsSpan(offset));
    }
}
