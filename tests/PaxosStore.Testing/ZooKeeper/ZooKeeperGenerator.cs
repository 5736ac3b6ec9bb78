using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Testing;

/// <summary>
/// Generates the random requests of one run under a dedicated root. Few names and shallow trees make conflicts likely.
/// Any field may be invalid.
/// </summary>
public sealed class ZooKeeperGenerator(Random random, string root, bool hasQuota)
{
    private readonly List<string> _created = [];
    private readonly Dictionary<(int Client, string Path), ZkWatchType> _watchKinds = [];
    private readonly int _faultPercent = random.GetItems([2, 8, 30], 1)[0];
    private readonly int _aclPercent = random.GetItems([0, 15, 50], 1)[0];

    private bool Faulty => Chance(_faultPercent);

    // Only such a run can compare exists; see ZooKeeperDifferences.
    private bool AllAreReadable => _aclPercent == 0;

    /// <summary>Returns the setup requests that the administrator sends before the run.</summary>
    public IEnumerable<ZkRequest> Begin()
    {
        yield return new ZkRequest(ZkOp.WhoAmI);
        yield return Create(root);
        if (!hasQuota)
        {
            yield break;
        }

        var limits = Pick(
            "count=-1,bytes=-1=;byteHardLimit=-1;countHardLimit=4",
            "count=-1,bytes=-1=;byteHardLimit=12;countHardLimit=-1",
            "count=2,bytes=3",
            "count=-1,bytes=-1=;byteHardLimit=20;countHardLimit=6",
            "count=2,bytes=3=;byteHardLimit=20;countHardLimit=6"
        );
        yield return Create($"{root}/a", "old");
        yield return Create($"/zookeeper/quota{root}");
        yield return Create($"/zookeeper/quota{root}/zookeeper_limits", limits);
        yield return Create($"/zookeeper/quota{root}/zookeeper_stats", "count=0,bytes=0");
    }

    /// <summary>Records the created paths in a reply, so that later requests also target sequential znodes.</summary>
    public void Learn(ZkReply reply) =>
        _created.AddRange(
            (reply.Results ?? [reply]).Where(r => r.Op != ZkOp.Sync).Select(r => r.Path).OfType<string>()
        );

    /// <summary>Returns the requests that a client sends in one write.</summary>
    public IReadOnlyList<ZkRequest> Burst(int client)
    {
        // ZooKeeper may answer an auth request before earlier requests, and ignores in-flight writes when it checks
        // quotas and ACLs.
        List<ZkRequest> burst = Chance(8) ? [Chance(90) ? Auth(PickCredentials()) : Auth("10.0.0.1", "ip")] : [];
        for (var length = burst.Count + (hasQuota ? 1 : Pick(1, 1, 2, 4, 12)); burst.Count < length; )
        {
            var request = Next(client);
            if (ZooKeeperDifferences.Avoids(request, hasQuota))
            {
                continue;
            }

            if (request.Op == ZkOp.RemoveWatches)
            {
                burst.Add(new ZkRequest(ZkOp.CheckWatches, [.. request.Fields]));
            }

            burst.Add(request);
            if (request.Op == ZkOp.SetAcl)
            {
                break;
            }
        }

        return burst;
    }

    /// <summary>
    /// Returns a setWatches or setWatches2 for the last zxid that the client has seen, which differs between the
    /// servers.
    /// </summary>
    public Func<long, ZkRequest> Rewatch(int client)
    {
        string[] Paths(ZkWatchType kind) =>
            [.. Repeat(random.Next(5), PickKnownPath).Distinct().Where(path => WatchKind(client, path) == kind)];
        var data = Paths(ZkWatchType.Any);
        var exist = Paths(ZkWatchType.Any);
        var child = Paths(ZkWatchType.Any);
        var persistent = Paths(ZkWatchType.Persistent);
        var recursive = Paths(ZkWatchType.Recursive);
        return Chance(40)
            ? zxid => SetWatches(zxid, data, exist, child)
            : zxid => new(ZkOp.SetWatches2, zxid, data, exist, child, persistent, recursive);
    }

    internal T Pick<T>(params T[] choices) => choices[random.Next(choices.Length)];

    private static T[] Repeat<T>(int count, Func<T> make) => [.. Enumerable.Range(0, count).Select(_ => make())];

    private ZkRequest Next(int client) =>
        random.Next(100) switch
        {
            < 38 => Write(),
            < 42 => new(ZkOp.SetAcl, WritePath(), PickAcl(), PickVersion()),
            < 54 => Multi(Repeat(random.Next(7), MultiOperation)),
            < 57 => MultiRead(Repeat(random.Next(5), () => Faulty && Chance(10) ? Write() : GenerateRead())),
            < 82 => Watch(client, ReadPath()),
            < 85 => Unwatch(client, PickKnownPath()),
            < 89 => GetAcl(ReadPath()),
            < 92 => new(ZkOp.GetAllChildrenNumber, ReadPath()),
            < 94 => new(
                ZkOp.GetEphemerals,
                Pick(null, "", "/", " ", root, root + "/", PickKnownPath(), PickMalformedPath())
            ),
            < 97 when hasQuota => GetData($"/zookeeper/quota{root}/zookeeper_stats"),
            < 99 => Pick(
                Ping(),
                new(ZkOp.WhoAmI),
                Sync(ReadPath()),
                Delete(Pick("/", "/zookeeper", "/zookeeper/quota", "/zookeeper/config"))
            ),
            _ => GenerateUnreadableRequest(),
        };

    private ZkRequest MultiOperation()
    {
        if (Faulty && Chance(5))
        {
            return GenerateRead();
        }

        return Chance(20) ? new ZkRequest(ZkOp.Check, ReadPath(), PickVersion()) : Write();
    }

    private ZkRequest GenerateUnreadableRequest() =>
        Pick<ZkRequest>(
            new(
                Pick(ZkOp.Create, ZkOp.Delete, ZkOp.SetData, ZkOp.SetAcl, ZkOp.GetData, ZkOp.Exists, ZkOp.AddWatch),
                PickKnownPath()
            ),
            new(Pick(ZkOp.GetData, ZkOp.Exists, ZkOp.GetChildren, ZkOp.Sync), null, false),
            new(Pick(ZkOp.AddWatch, ZkOp.CheckWatches), PickKnownPath(), 9)
        );

    private ZkRequest GenerateRead() => new(Pick(ZkOp.GetData, ZkOp.GetChildren), ReadPath(), Chance(30));

    private ZkRequest Write() =>
        random.Next(10) switch
        {
            < 5 => GenerateCreate(),
            < 8 => SetData(WritePath(), PickData(), PickVersion()),
            _ => Delete(DeletePath(), PickVersion()),
        };

    private ZkRequest GenerateCreate()
    {
        var mode = (ZkMode)(Faulty && Chance(30) ? Pick(-1, 7, 64) : Pick(0, 0, 0, 0, 1, 1, 2, 3, 4, 5, 6));
        var op = mode switch
        {
            _ when Faulty => Pick(ZkOp.Create, ZkOp.Create2, ZkOp.CreateContainer, ZkOp.CreateTtl),
            ZkMode.Container => ZkOp.CreateContainer,
            ZkMode.Ttl or ZkMode.TtlSequential => ZkOp.CreateTtl,
            _ => Pick(ZkOp.Create, ZkOp.Create2),
        };
        object?[] fields = [Faulty ? PickMalformedPath() : PickNewPath(), PickData(), PickAcl(), mode];
        return new(
            op,
            op == ZkOp.CreateTtl
                ? [.. fields, Faulty ? Pick(-1, 0, 1L << 40) : Pick(86_400_000, (1L << 40) - 1)]
                : fields
        );
    }

    private ZkRequest Watch(int client, string path)
    {
        var kind = WatchKind(client, path);
        if (kind != ZkWatchType.Any && Chance(60))
        {
            return AddWatch(path, kind == ZkWatchType.Recursive);
        }

        return new(
            AllAreReadable && Chance(60) ? ZkOp.Exists : Pick(ZkOp.GetData, ZkOp.GetChildren, ZkOp.GetChildren2),
            path,
            kind == ZkWatchType.Any && Chance(80)
        );
    }

    private ZkRequest Unwatch(int client, string path) =>
        RemoveWatches(
            path,
            WatchKind(client, path) == ZkWatchType.Any
                ? Pick(ZkWatchType.Child, ZkWatchType.Data, ZkWatchType.Any)
                : ZkWatchType.Any
        );

    /// <summary>
    /// Returns the one kind of watch that a client puts on a path (see <see cref="ZooKeeperDifferences"/>); Any stands
    /// for the one-shot kinds.
    /// </summary>
    private ZkWatchType WatchKind(int client, string path)
    {
        _watchKinds.TryAdd(
            (client, path),
            Pick(ZkWatchType.Any, ZkWatchType.Any, ZkWatchType.Any, ZkWatchType.Persistent, ZkWatchType.Recursive)
        );
        return _watchKinds[(client, path)];
    }

    private string PickKnownPath()
    {
        if (Chance(15))
        {
            return root;
        }

        var recent = Math.Min(_created.Count, 8);
        return Chance(75) && recent > 0 ? _created[^random.Next(1, recent + 1)] : PickNewPath();
    }

    private string DeletePath()
    {
        var path = WritePath();
        return path == root ? PickNewPath() : path;
    }

    private string PickNewPath() =>
        $"{(Chance(50) ? root : PickKnownPath())}/"
        + $"{(Chance(80) ? Pick("a", "b", "a-b") : Pick("..a", " ", "節", $"a000000000{random.Next(6)}"))}";

    private string WritePath() => Faulty ? PickMalformedPath() : PickKnownPath();

    private string ReadPath() => Chance(5) ? Pick("/", "", "/zookeeper", "/zookeeper/config") : WritePath();

    private string PickMalformedPath() =>
        Chance(20)
            ? Pick("", "a", "a/b", "//", "//a", "/.")
            : PickKnownPath()
                + Pick(
                    "/",
                    "/",
                    "//a",
                    "/.",
                    "/..",
                    "/./a",
                    "/a\0",
                    "/\u0001",
                    "/\u007f",
                    "/\u009f",
                    "/\ue000",
                    "/\ufff0",
                    "/\U0001F600"
                );

    private string? PickData() => Pick(null, "", "x", "x", "yz", "longer");

    private int PickVersion() => Chance(75) && !Faulty ? -1 : Pick(0, 0, 0, 1, 1, 2, -2);

    private string PickCredentials() => Pick("ann:1", "ann:1", "ann:2", "bob:1", "bob", "bob:1:2");

    private ZkAcl[]? PickAcl()
    {
        if (AllAreReadable)
        {
            return Faulty ? Pick<ZkAcl[]?>(null, []) : [ZkAcl.World()];
        }

        if (Faulty)
        {
            return Pick<ZkAcl[]?>(
                null,
                [],
                [PickUnusualAclEntry()],
                [PickAclEntry(), PickUnusualAclEntry()],
                [PickUnusualAclEntry(), PickAclEntry()]
            );
        }

        return Chance(_aclPercent) ? Repeat(random.Next(1, 4), PickAclEntry) : [ZkAcl.World()];
    }

    private ZkAcl PickAclEntry()
    {
        var permissions = Pick(ZkAcl.All, ZkAcl.All ^ (1 << random.Next(5)), random.Next(64));
        var network = Pick("127.0.0.1", "127.9.0.0/8", "127.0.0.2/31", "127.0.0.2/30", "10.0.0.0/0", "10.0.0.1");
        return Pick(
            ZkAcl.World(permissions),
            ZkAcl.Digest(PickCredentials(), permissions),
            new(permissions, "auth", ""),
            new(permissions, "ip", network)
        );
    }

    private ZkAcl PickUnusualAclEntry() =>
        Pick<ZkAcl>(
            new(ZkAcl.All, Pick("world", "nothing", "super", "sasl", "", null), "ann"),
            new(ZkAcl.All, "digest", Pick("ann", "a:b:c", "", ":a", "a:", "a:b")),
            new(
                ZkAcl.All,
                "ip",
                Pick("::1", "1.2.3", "1", "1.2.3.256", "1.2.3.4/33", "1.2.3.4/", "localhost", "127.0.0.01")
            ),
            new(ZkAcl.All, "auth", null)
        );

    private bool Chance(int percent) => random.Next(100) < percent;
}
