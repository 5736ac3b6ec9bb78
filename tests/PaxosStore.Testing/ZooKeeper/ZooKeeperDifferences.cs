namespace PaxosStore.Testing;

/// <summary>
/// Where PaxosStore answers otherwise than ZooKeeper 3.8.0, on purpose. Every other difference fails the differential
/// test.
/// </summary>
/// <remarks>
/// The generator never provokes the following differences; contract tests hold the store's side of each.
/// <list type="bullet">
/// <item>An auth is answered in its turn. ZooKeeper lets it overtake writes, and kazoo dies of that.</item>
/// <item>
/// Watches of different kinds share a path and are removed by kind, as in 3.9. In 3.8.0 the newer replaces the older.
/// </item>
/// <item>
/// An unknown opcode or a request above the size limit gets an error. ZooKeeper closes, and clients then repeat the
/// request for ever.
/// </item>
/// <item>
/// A resume with a wrong password leaves the session's connection alone. ZooKeeper closes it, so anybody can disturb
/// any client.
/// </item>
/// <item>A quota counts the writes that are under way. ZooKeeper lets pipelined writes pass the limit.</item>
/// <item>
/// A setACL holds for the very next request. ZooKeeper may check the writes that are pipelined behind it against the
/// old ACL.
/// </item>
/// <item>A check outside a multi is answered. ZooKeeper never answers one that holds.</item>
/// <item>A reconfig is unimplemented (−6). Old clients do not survive ZooKeeper's code for it (−123).</item>
/// <item>
/// A client that has seen a higher zxid than the cluster learns that its session has expired. ZooKeeper closes, and the
/// client retries for ever.
/// </item>
/// <item>An event has the zxid of its change, as in 3.9.</item>
/// <item>An ACL above 8 KiB is invalid, because each write of its node copies it.</item>
/// <item>
/// A multi has a bound on its work and a multiRead on its reply, because one request must not stall the members.
/// </item>
/// </list>
/// </remarks>
internal static class ZooKeeperDifferences
{
    private static readonly (string Reason, Func<ZkRequest, bool> Matches)[] Avoided =
    [
        ("A createTTL with other flags and a negative ttl ends ZooKeeper's process.", request =>
            request is { Op: ZkOp.CreateTtl, Fields: [_, _, _, not (ZkMode.Ttl or ZkMode.TtlSequential), < 0L] }
        ),
        (
            "An ACL entry with a null scheme is invalid, and one of the scheme auth may have a null id. "
                + "ZooKeeper cannot compare such an entry with another.",
            request =>
                request
                    .Fields.OfType<ZkAcl[]>()
                    .Any(acl => acl.Length > 1 && acl.Any(entry => entry.Scheme is null || entry.Id is null))
        ),
        (
            "The flags alone decide the kind of a node. Outside a multi ZooKeeper lets the opcode decide "
                + "what is a container.",
            request =>
                request
                    is { Op: ZkOp.CreateContainer, Fields: [_, _, _, ZkMode.Ephemeral or ZkMode.EphemeralSequential] }
        ),
        (
            "A create whose opcode and flags disagree about a TTL fails in a multi as it does alone. "
                + "ZooKeeper drops the ttl, or cannot read the multi.",
            request =>
                Operations(request)
                    .Any(create =>
                        create.Fields is [_, _, _, ZkMode mode, ..]
                        && (create.Op == ZkOp.CreateTtl) != (mode is ZkMode.Ttl or ZkMode.TtlSequential)
                    )
        ),
        (
            "The empty path is the root for every read. ZooKeeper counts the root as a child of the empty path.",
            request => request is { Op: ZkOp.GetAllChildrenNumber, Fields: [""] }
        ),
        ("A sync returns its path as it came. ZooKeeper returns characters above U+FFFF as invalid UTF-8.", request =>
            request is { Op: ZkOp.Sync, Fields: [string path] } && path.Any(char.IsSurrogate)
        ),
    ];

    /// <summary>Whether a request is left out.</summary>
    internal static bool Avoids(ZkRequest request, bool hasQuota) =>
        Operations(request).Append(request).Any(part => Avoided.Any(difference => difference.Matches(part)))
        || (hasQuota && GrowsBehindWrite(request));

    /// <summary>The store's reply as 3.8.0 would send it: a create2 in a multi has a Stat only since 3.8.2.</summary>
    internal static ZkReply WithoutNewStats(ZkRequest request, ZkReply reply) =>
        reply is not { Op: ZkOp.Multi, Results: { } results }
            ? reply
            : reply with
            {
                Results =
                [
                    .. results.Select(
                        (result, i) =>
                            result.Op == ZkOp.Create2
                            && Operations(request)[i] is { Op: ZkOp.Create2, Fields: [_, _, _, < ZkMode.Container] }
                                ? result with
                                {
                                    Op = ZkOp.Create,
                                    Stat = null,
                                }
                                : result
                    ),
                ],
            };

    /// <summary>
    /// ZooKeeper's checkWatches also finds the watches of other connections. The removeWatches behind it tells the
    /// truth.
    /// </summary>
    internal static void CorrectCheckWatches(List<ZkMessage> theirs)
    {
        for (var i = 0; i + 1 < theirs.Count; i++)
        {
            if (
                theirs[i] is ZkReply { Op: ZkOp.CheckWatches, Error: ZkError.Ok } check
                && theirs[i + 1] is ZkReply { Op: ZkOp.RemoveWatches } remove
            )
            {
                theirs[i] = check with { Error = remove.Error };
            }
        }
    }

    /// <summary>
    /// A quota counts the earlier operations of a multi. ZooKeeper checks each against the usage before the multi.
    /// </summary>
    private static bool GrowsBehindWrite(ZkRequest request) =>
        Operations(request)
            .Where(operation => operation.Op != ZkOp.Check)
            .Skip(1)
            .Any(operation => operation.Op != ZkOp.Delete)
        && request.Op == ZkOp.Multi;

    private static ZkRequest[] Operations(ZkRequest request) => [.. request.Fields.OfType<ZkRequest>()];
}
