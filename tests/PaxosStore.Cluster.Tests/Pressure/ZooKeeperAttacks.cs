using System.Text;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Testing;
using static PaxosStore.Cluster.Tests.Pressure.PressureData;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>Attacks each opcode of the ZooKeeper API. A new opcode fails the test until it has a form here.</summary>
internal static class ZooKeeperAttacks
{
    private static readonly string Megabyte = new('j', 1_000_000);
    private static readonly ZkAcl[] Open = [ZkAcl.World()];

    public static IEnumerable<Attack> All =>
        [
            .. Enum.GetValues<OpCode>()
                .Where(type => type != OpCode.Error)
                .Select(type => new Attack($"zookeeper {type}", GetForm(type)) { Writes = true }),
            .. "cons dump mntr wchc wchp"
                .Split(' ')
                .Select(word => new Attack($"zookeeper {word}", () =>
                    attacker => attacker.SendBytesAsync(attacker.Member.ZooKeeper, Encoding.ASCII.GetBytes(word))
                )),
        ];

    private static Func<Func<Attacker, Task>> GetForm(OpCode type)
    {
        var op = (ZkOp)type;
        return type switch
        {
            OpCode.Create or OpCode.Create2 or OpCode.CreateContainer => Pipeline(4, _ =>
                new(op, "/junk", Megabyte, Open, type == OpCode.CreateContainer ? ZkMode.Container : ZkMode.Persistent)
            ),
            OpCode.CreateTtl => Pipeline(4, _ => new(op, "/junk", Megabyte, Open, ZkMode.Ttl, 1_000L)),
            OpCode.Delete => Pipeline(1_000, _ => ZkRequest.Delete(WideZnode)),
            OpCode.SetData => Pipeline(4, i => ZkRequest.SetData(LargeZnode(i), Megabyte)),
            OpCode.SetAcl => Pipeline(LargeZnodes, i => ZkRequest.SetAcl(LargeZnode(i), Open)),
            OpCode.Restore => Pipeline(LargeZnodes, i => new(op, [LargeZnode(i), .. Enumerable.Repeat<object>(0, 17)])),
            OpCode.Check => Pipeline(1_000, i => ZkRequest.Check(LargeZnode(i), -1)),
            OpCode.Multi => Pipeline(1, _ => ZkRequest.Multi(Many(20_000, _ => ZkRequest.SetData(WideZnode, "")))),
            OpCode.MultiRead => Pipeline(4, _ =>
                ZkRequest.MultiRead(Many(1_000, _ => ZkRequest.GetChildren(WideZnode)))
            ),
            OpCode.GetData => Pipeline(1_000, i => ZkRequest.GetData(LargeZnode(i), watch: true)),
            OpCode.GetChildren or OpCode.GetChildren2 => Pipeline(1_000, _ => new(op, WideZnode, true)),
            OpCode.Exists => Pipeline(20_000, i => ZkRequest.Exists($"/{i}", watch: true)),
            OpCode.AddWatch => Pipeline(20_000, i => ZkRequest.AddWatch($"/{i}", recursive: true)),
            OpCode.CheckWatches or OpCode.RemoveWatches => Pipeline(4, _ => new(op, "/" + Megabyte, ZkWatchType.Any)),
            OpCode.SetWatches => Pipeline(1, _ => ZkRequest.SetWatches(0, [], Paths(), [])),
            OpCode.SetWatches2 => Pipeline(1, _ => new(op, 0L, 0, 0, 0, 0, Paths())),
            OpCode.GetAcl or OpCode.GetAllChildrenNumber or OpCode.GetEphemerals => Pipeline(20_000, _ => new(op, "/")),
            OpCode.Sync or OpCode.Sasl => Pipeline(4, _ => new(op, Megabyte)),
            OpCode.Auth => Pipeline(100, i => ZkRequest.Auth($"root:wrong{i}")),
            OpCode.Ping or OpCode.WhoAmI => Pipeline(20_000, _ => new(op)),
            OpCode.CloseSession => Pipeline(1, _ => new(op)),
            _ => throw new InvalidOperationException($"Add the most expensive form of {type}."),
        };
    }

    private static string[] Paths() => Many(500_000, i => $"/{i}");

    private static T[] Many<T>(int count, Func<int, T> create) => [.. Enumerable.Range(0, count).Select(create)];

    private static Func<Func<Attacker, Task>> Pipeline(int count, Func<int, ZkRequest> create) =>
        () =>
        {
            using var frames = new MemoryStream();
            foreach (var (index, request) in Many(count, create).Index())
            {
                frames.Write(ZkWire.Frame(index + 1, request.Op, request));
            }

            var bytes = frames.ToArray();
            return attacker => attacker.SendAsync(bytes, replies: count);
        };
}
