using System.Buffers.Binary;
using System.Text;
using PaxosStore.Testing;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Sends ZooKeeper requests that are valid, contain extreme values or are corrupted.</summary>
internal sealed class ZooKeeperFuzzer(FuzzTarget fuzzTarget) : Fuzzer
{
    private const int SessionTimeoutMs = 20_000;
    private const int LastXid = 1_000_000;
    private static readonly byte[][] Tokens = [.. Extremes.Numbers.Select(number => ZkWire.Encode((int)number))];
    private static readonly string[] Words = ["ruok", "stat", "mntr", "cons", "conf", "dump", "wchc", "wchp", "crst"];

    public override bool CountsPrivilegedSuccesses => true;

    public override async Task<string?> AttackAsync(Random random)
    {
        var generator = new ZooKeeperGenerator(random, $"/r{random.Next(2000)}", hasQuota: random.Next(8) == 0);
        if (random.Next(3) > 0)
        {
            await RunSessionAsync(generator, random);
            return "a session";
        }

        long Number() => random.Next(3) == 0 ? random.Pick(Extremes.Numbers) : 0;
        var connect = ZkWire.Frame(0, Number(), (int)Number(), Number(), new byte[random.Pick(16, 16, 0, 99)], false);
        byte[] bytes =
            random.Next(4) == 0
                ? Encoding.ASCII.GetBytes(random.Pick(Words))
                : [.. connect, .. SignIn().Concat(generator.Burst(0)).SelectMany(r => ZkWire.Frame(1, r.Op, r))];
        bytes = Mutator.Mutate(bytes, random, maxMutations: 2, Tokens);
        await RawExchange.RunAsync(fuzzTarget.ZooKeeperPort, bytes, abort: random.Next(8) == 0);
        return "a damaged connection";
    }

    private ZkRequest[] SignIn() =>
        fuzzTarget.Access == Access.Root ? [ZkRequest.Auth($"root:{FuzzTarget.Password}")] : [];

    private async Task RunSessionAsync(ZooKeeperGenerator generator, Random random)
    {
        using var client = await ZkClient.ConnectAsync(fuzzTarget.ZooKeeperPort, SessionTimeoutMs);
        ZkRequest[] opening = [.. SignIn(), .. generator.Begin(), .. generator.Burst(0)];
        await client.SendAsync(opening);
        for (var i = 0; i < opening.Length; i++)
        {
            if (await client.ReplyAsync() is not { } reply)
            {
                return;
            }

            generator.Learn(reply);
            if (reply is { Error: ZkError.Ok, Op: ZkOp.Create or ZkOp.SetData or ZkOp.Delete or ZkOp.GetData })
            {
                CountPrivilegedSuccess();
            }
        }

        ZkRequest[] requests = [.. generator.Burst(0), generator.Rewatch(0)(client.LastZxid), .. generator.Burst(0)];
        var last = random.Next(4) == 0 ? ZkRequest.Sync() : ZkRequest.CloseSession();
        await client.SendBytesAsync([
            .. requests.SelectMany(r => Frame(r, random)),
            .. ZkWire.Frame(LastXid, last.Op, last),
        ]);

        // Every length prefix is correct, so the server must answer the last frame or close the connection.
        while (await client.ReceiveFrameAsync() is { } frame && BinaryPrimitives.ReadInt32BigEndian(frame) != LastXid)
        { }
    }

    private static byte[] Frame(ZkRequest request, Random random) =>
        random.Next(16) switch
        {
            0 => ZkWire.Frame(1, random.Pick(Enum.GetValues<ZkOp>()), request),
            < 3 => ZkWire.Encode(
                Mutator.Mutate(ZkWire.Encode(1, request.Op, request), random, maxMutations: 2, Tokens)
            ),
            < 11 => ZkWire.Frame(1, request.Op, WithExtremes(request, random)),
            _ => ZkWire.Frame(1, request.Op, request),
        };

    private static object? WithExtremes(object? field, Random random) =>
        field switch
        {
            ZkRequest request => new ZkRequest(request.Op, [.. request.Fields.Select(f => WithExtremes(f, random))]),
            object[] vector => vector.Select(item => WithExtremes(item, random)).ToArray(),
            _ when random.Next(3) > 0 => field,
            int or ZkMode => (int)random.Pick(Extremes.Numbers),
            long => random.Pick(Extremes.Numbers),
            string text => random.Pick(null, random.Pick(Extremes.Texts), text + random.Pick(Extremes.Texts)),
            ZkAcl acl => new ZkAcl((int)random.Pick(Extremes.Numbers), acl.Scheme, random.Pick(acl.Id, null, "\0:\0")),
            _ => field,
        };
}
