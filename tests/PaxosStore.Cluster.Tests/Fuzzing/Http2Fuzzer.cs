using System.Buffers.Binary;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Sends HTTP/2 frames that are dropped, repeated, reordered, corrupted or flooded.</summary>
internal sealed class Http2Fuzzer(FuzzTarget fuzzTarget) : Fuzzer
{
    private const byte Data = 0,
        Headers = 1,
        Priority = 2,
        Reset = 3,
        Settings = 4,
        Push = 5,
        Ping = 6,
        GoAway = 7,
        WindowUpdate = 8,
        Continuation = 9;
    private const byte EndHeaders = 4;
    private static readonly string[] Paths =
    [
        "/etcdserverpb.KV/Put",
        "/etcdserverpb.KV/Range",
        "/etcdserverpb.KV/Txn",
        "/etcdserverpb.Watch/Watch",
        "/etcdserverpb.Lease/LeaseKeepAlive",
        "/no.Such/Thing",
        "/v3/kv/put",
    ];

    public override async Task<string?> AttackAsync(Random random)
    {
        var frames = ValidFrames(random);
        for (var n = random.Next(4); n > 0; n--)
        {
            MutateFrames(frames, random);
        }

        byte[] bytes = [.. RawAttack.Preface, .. frames.SelectMany(f => f)];
        await RawExchange.RunAsync(
            fuzzTarget.Port,
            Mutator.Mutate(bytes, random, maxMutations: 3, tokens: []),
            abort: random.Next(8) == 0
        );
        return "frames";
    }

    private List<byte[]> ValidFrames(Random random)
    {
        byte[] credentials = fuzzTarget.AttackerToken() is { } token
            ? [0x00, .. EncodeString("token"), .. EncodeString(token)]
            : [];
        List<byte[]> frames = [BuildFrame(Settings, 0, 0, [])];
        for (var stream = 1; stream < 2 + (2 * random.Next(5)); stream += 2)
        {
            var body = new PutRequest
            {
                Key = ByteString.CopyFromUtf8("f"),
                Value = ByteString.CopyFrom(Mutator.RandomBytes(random, random.Next(50))),
            }.ToByteArray();
            frames.Add(BuildFrame(Headers, EndHeaders, stream, [.. EncodeHeaders(random.Pick(Paths)), .. credentials]));
            frames.Add(BuildFrame(Data, (byte)random.Next(2), stream, BuildMessage(body)));
        }

        return frames;
    }

    private static void MutateFrames(List<byte[]> frames, Random random)
    {
        var at = random.Next(frames.Count);
        var stream = random.Next(8);
        switch (random.Next(7))
        {
            case 0:
                frames.RemoveAt(at);
                frames.Add(BuildFrame(Ping, 0, 0, new byte[8]));
                break;
            case 1:
                frames.Insert(at, frames[random.Next(frames.Count)]);
                break;
            case 2:
                (frames[at], frames[0]) = (frames[0], frames[at]);
                break;
            case 3:
                frames.Insert(
                    at,
                    BuildFrame(
                        (byte)random.Next(12),
                        (byte)random.Next(256),
                        stream,
                        Mutator.RandomBytes(random, random.Next(40))
                    )
                );
                break;
            case 4:
                frames[at] = Mutator.Mutate(frames[at], random, maxMutations: 2, tokens: []);
                break;
            case 5:
                frames.Insert(at, BuildRandomFrame(random, stream));
                break;
            default:
                frames.InsertRange(at, Flood(random));
                break;
        }
    }

    // Well-formed frames in the wrong place.
    private static byte[] BuildRandomFrame(Random random, int stream)
    {
        var number = new byte[4];
        BinaryPrimitives.WriteInt32BigEndian(
            number,
            random.Next(3) switch
            {
                0 => 0,
                1 => int.MaxValue,
                _ => random.Next(),
            }
        );
        return random.Next(7) switch
        {
            0 => BuildFrame(Reset, 0, stream, number),
            1 => BuildFrame(WindowUpdate, 0, random.Next(2) * stream, number),
            2 => BuildFrame(Priority, 0, stream, [.. number, 1]),
            3 => BuildFrame(GoAway, 0, 0, [.. number, .. number]),
            4 => BuildFrame(Settings, (byte)random.Next(2), 0, [0, (byte)random.Next(8), .. number]),
            5 => BuildFrame(Push, EndHeaders, stream, [.. number, .. EncodeHeaders("/")]),
            _ => BuildFrame(Data, 8, stream, [.. Mutator.RandomBytes(random, random.Next(1, 300))]),
        };
    }

    private static IEnumerable<byte[]> Flood(Random random)
    {
        var count = random.Next(1, 500);
        var kind = random.Next(5);
        var first = 9 + (2 * random.Next(100));
        IEnumerable<byte[]> Once(int i) =>
            kind switch
            {
                0 => [BuildFrame(Ping, 0, 0, new byte[8])],
                1 => [BuildFrame(Settings, 0, 0, [0, 4, 0, 0, 0, (byte)i])],
                2 =>
                [
                    BuildFrame(Headers, EndHeaders, first + (2 * i), EncodeHeaders(Paths[i % Paths.Length])),
                    BuildFrame(Reset, 0, first + (2 * i), new byte[4]),
                ],
                3 => [BuildFrame(i == 0 ? Headers : Continuation, 0, first, EncodeHeaders("/" + new string('a', 200)))],
                _ => [BuildFrame(Data, 0, first, [])],
            };
        return Enumerable.Range(0, count).SelectMany(Once);
    }

    // Request headers in HPACK: POST and http from the static table, the rest literal.
    private static byte[] EncodeHeaders(string path) =>
        [
            0x83,
            0x86,
            0x04,
            .. EncodeString(path),
            0x01,
            .. EncodeString("127.0.0.1"),
            0x00,
            .. EncodeString("content-type"),
            .. EncodeString("application/grpc"),
            0x00,
            .. EncodeString("te"),
            .. EncodeString("trailers"),
        ];

    private static byte[] EncodeString(string text) =>
        text.Length < 127
            ? [(byte)text.Length, .. Encoding.ASCII.GetBytes(text)]
            : [0x7F, .. EncodeVarInt(text.Length - 127), .. Encoding.ASCII.GetBytes(text)];

    private static byte[] EncodeVarInt(int value) =>
        value < 128 ? [(byte)value] : [(byte)(value | 0x80), (byte)(value >> 7)];

    private static byte[] BuildMessage(byte[] payload)
    {
        var message = new byte[5 + payload.Length];
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), payload.Length);
        payload.CopyTo(message, 5);
        return message;
    }

    private static byte[] BuildFrame(byte type, byte flags, int stream, byte[] payload)
    {
        var frame = new byte[9 + payload.Length];
        frame[0] = (byte)(payload.Length >> 16);
        frame[1] = (byte)(payload.Length >> 8);
        frame[2] = (byte)payload.Length;
        frame[3] = type;
        frame[4] = flags;
        BinaryPrimitives.WriteInt32BigEndian(frame.AsSpan(5), stream);
        payload.CopyTo(frame, 9);
        return frame;
    }
}
