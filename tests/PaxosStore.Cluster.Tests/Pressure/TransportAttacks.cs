using System.Buffers.Binary;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Testing;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>Attacks below the APIs' tables: requests that never end, and many streams or connections.</summary>
internal static class TransportAttacks
{
    public static IEnumerable<Attack> All =>
        [
            Unfinished("json body", ports => ports.Etcd, () => Http("POST /v3/kv/put", 3_000_000)),
            Unfinished("consul body", ports => ports.Consul, () => Http("PUT /v1/kv/junk", 500_000)),
            Unfinished(
                "headers",
                ports => ports.Etcd,
                () => Ascii($"GET /version HTTP/1.1\r\nHost: a\r\nA: {new string('a', 60_000)}")
            ),
            new("transport unfinished znode request", () =>
            {
                var frame = new byte[15 << 20];
                BinaryPrimitives.WriteInt32BigEndian(frame, frame.Length);
                BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(8), (int)ZkOp.SetWatches);
                return attacker => attacker.SendAsync(frame, replies: 1);
            }),
            new("transport websocket", () =>
            {
                var range = Ascii(JsonFormatter.Default.Format(EtcdAttacks.Everything));
                return attacker => attacker.SendOverWebSocketAsync("/v3/kv/range", range);
            }),
            new("transport idle connections after large headers", () =>
            {
                var request = Ascii(
                    $"GET /version HTTP/1.1\r\nHost: a\r\nUser-Agent: {new string('a', 60_000)}\r\n\r\n"
                );
                return attacker => Repeat(60, () => attacker.SendBytesAsync(attacker.Member.Etcd, request));
            }),
            new("transport many streams", () =>
            {
                var watch = EtcdAttacks.Frame(
                    new WatchRequest { CreateRequest = new() { Key = PressureData.Text("a") } }
                );
                return attacker => Repeat(500, () => attacker.CallAsync("etcdserverpb.Watch/Watch", watch));
            }),
            new("transport many connections", () =>
                attacker => Repeat(100, () => attacker.SendBytesAsync(attacker.Member.Consul, Ascii("GET ")))
            ),
        ];

    private static Attack Unfinished(string name, Func<MemberPorts, int> port, Func<byte[]> build) =>
        new($"transport unfinished {name}", () =>
        {
            var bytes = build();
            return attacker => Repeat(8, () => attacker.SendBytesAsync(port(attacker.Member), bytes));
        });

    private static Task Repeat(int count, Func<Task> send) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(_ => send()));

    private static byte[] Http(string request, int bytes) =>
        Ascii(
            $"{request} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {bytes + 100}\r\n\r\n{{\"key\":\"{new string('A', bytes)}"
        );

    private static byte[] Ascii(string text) => Encoding.ASCII.GetBytes(text);
}
