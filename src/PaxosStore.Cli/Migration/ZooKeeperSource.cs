using System.CommandLine;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Cli.Migration;

/// <summary>Reads the tree that a migration copies into memory, and refuses what can't be copied.</summary>
internal sealed class ZooKeeperSource(TreeAddress address, MigrationPlan plan)
{
    public static readonly Option<string> SourceData = Symbols.Text(
        "--source-data",
        "DIR,...",
        "The dataDir and dataLogDir of a ZooKeeper server, or a copy. Only they tell containers and TTL nodes."
    );

    // The relative path of every child that the source listed, also of those that are not copied.
    private readonly HashSet<string> _listed = [];

    public TreeAddress Address => address;

    /// <summary>Gets the znodes to copy. Parents precede their children.</summary>
    public List<SourceZnode> Nodes { get; } = [];

    /// <summary>Gets the zxid that the source had reached when the whole tree was read.</summary>
    public long LastZxid { get; private set; }

    /// <summary>Gets the number of ephemeral znodes, which are not copied.</summary>
    public int Ephemerals { get; private set; }

    public async Task ReadAsync(ZooKeeperClient client, Action<string> report)
    {
        var before = await client.SendAsync(
            new ZnodeRequest(OpCode.Sync, "/"),
            ZnodeReads.Create(OpCode.GetChildren, "/zookeeper/quota")
        );
        if (before[1].Error == ZnodeError.None && before[1].Body.Int() > 0)
        {
            plan.Stays.Add("quotas: set them again with zkCli.sh setquota");
        }

        List<string> found = [""];
        for (var done = 0; done < found.Count; report($"read {done} of at least {found.Count} znodes"))
        {
            var batch = found[done..Math.Min(done + ZnodeReads.BatchSize, found.Count)];
            var replies = await client.SendAsync(batch.Select(address.Path).SelectMany(ZnodeReads.CreateAll));
            foreach (var (relativePath, nodeReplies) in batch.Zip(replies.Chunk(3)))
            {
                found.AddRange(AddNode(relativePath, nodeReplies));
            }

            done += batch.Count;
        }

        if (Nodes.Count == 0)
        {
            throw new CtlException($"{address} does not exist or is ephemeral; specify a persistent znode");
        }

        LastZxid = (await client.SendAsync(ZnodeReads.Create(OpCode.Exists, "/")))[0].Zxid;
        if (LastZxid > ZnodeRestore.MaxZxid)
        {
            throw new CtlException($"the zxid 0x{LastZxid:x} is too large; copy the tree to a new ensemble first");
        }
    }

    /// <summary>
    /// Without ZooKeeper's files, each copy is persistent. A former container then only stays behind empty. But a TTL
    /// node may say that a worker is alive, and would say so forever.
    /// </summary>
    public async Task ReportLostKindsAsync(ZooKeeperClient probe)
    {
        plan.Stays.Add($"the kind of containers, which become persistent; add {SourceData.Name} to keep it");
        if (await HasTtlNodesEnabledAsync(probe))
        {
            plan.Breaks.Add(
                $"{address.Server.Authority} has extendedTypesEnabled, and the copy of a TTL node would never expire: "
                    + $"specify a copy of its dataDir and dataLogDir with {SourceData.Name}"
            );
        }
    }

    /// <summary>Reads the files after the tree, so that they have the creation of every znode in it.</summary>
    public void AddKinds(string directories)
    {
        var kinds = ZnodeKinds.Read(directories.Split(','));
        foreach (var node in Nodes)
        {
            var path = address.Path(node.RelativePath);
            node.Kind = kinds.Find(path, node.Stat.Czxid)
                ?? throw new CtlException(
                    $"{SourceData.Name} lacks the creation of {path}, so nothing was copied: specify both dataDir and "
                        + "dataLogDir, as they are now. Snapshots that Snappy has compressed can't be read"
                );
        }

        var containers = Units.Count(Nodes.Count(node => node.Kind.IsContainer), "container");
        var timed = Units.Count(Nodes.Count(node => node.Kind.TtlMs > 0), "TTL node");
        plan.Migrates.Add($"the kind of {containers} and {timed}; each time to live starts again");
    }

    /// <summary>Returns whether a reply to GetChildren fails, or names a child that the source did not list.</summary>
    public bool HasNewChild(SourceZnode node, ZnodeReply children) =>
        children.Error != ZnodeError.None
        || children.Body.Texts().Any(name => !_listed.Contains($"{node.RelativePath}/{name}"));

    /// <summary>
    /// TTL nodes are off by default, and ZooKeeper says so before it looks at the arguments of a request. These can
    /// create nothing: the root exists, and a TTL of zero is invalid.
    /// </summary>
    private static async Task<bool> HasTtlNodesEnabledAsync(ZooKeeperClient probe)
    {
        var create = new ZnodeRequest(OpCode.CreateTtl, "/", request =>
            request.Text("").Acl([]).Int((int)CreateMode.Ttl).Long(0)
        );
        try
        {
            return (await probe.SendAsync(create))[0].Error != ZnodeError.Unimplemented;
        }
        catch (CtlException) when (probe.WasClosed)
        {
            // That is how ClickHouse Keeper refuses a request that it does not know.
            return false;
        }
    }

    /// <summary>Validates and records a source znode, and returns the children to read next.</summary>
    private IEnumerable<string> AddNode(string relativePath, ZnodeReply[] replies)
    {
        const string needsRights =
            "specify --user with an identity that has READ and ADMIN permissions, such as ZooKeeper's super user"
            + " (for a SASL user, add --sasl)";
        var path = address.Path(relativePath);

        // ClickHouse reads these znodes to learn which of Keeper's own requests the server understands.
        if (path is "/keeper/feature_flags" or "/keeper/api_version")
        {
            plan.Stays.Add($"{path}, because it describes ClickHouse Keeper and not the data");
            return [];
        }

        var error = Array.Find(replies, reply => reply.Error != ZnodeError.None).Error;
        if (error == ZnodeError.NoNode)
        {
            return [];
        }

        if (error != ZnodeError.None)
        {
            throw new CtlException($"can't read {path} ({error}); {needsRights}");
        }

        var node = new SourceZnode(
            relativePath,
            replies[0].Body.Buffer(),
            replies[0].Body.Stat(),
            replies[1].Body.Acl()
        );
        if (node.Stat.EphemeralOwner != 0)
        {
            Ephemerals++;
            return [];
        }

        foreach (var (_, (scheme, id)) in node.Acl)
        {
            if (scheme == "digest" && id.EndsWith(":x", StringComparison.Ordinal))
            {
                throw new CtlException($"the ACL of {path} has masked password hashes; {needsRights}");
            }

            if (scheme is not ("world" or "ip" or "digest" or "sasl" or "x509"))
            {
                throw new CtlException($"the ACL of {path} uses {scheme}; change it to digest, sasl or x509 first");
            }
        }

        Nodes.Add(node);
        string[] children = [.. replies[2].Body.Texts().Select(name => $"{relativePath}/{name}")];
        _listed.UnionWith(children);
        return children.Where(child => address.Path(child) != "/zookeeper");
    }
}
