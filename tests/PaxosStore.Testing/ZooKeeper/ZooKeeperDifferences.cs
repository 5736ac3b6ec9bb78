namespace PaxosStore.Testing;

/// <summary>
/// Lists the intended differences from ZooKeeper 3.8.0. Any other difference fails the differential test.
/// </summary>
/// <remarks>
/// The generator never triggers the following differences. Contract tests cover PaxosStore's behavior for each.
/// <list type="bullet">
/// <item>An auth request is answered in order. ZooKeeper may answer it before earlier writes, which crashes
/// kazoo.</item>
/// <item>Watches of different kinds can share a path and are removed by kind, as in 3.9. In 3.8.0 the newer watch
/// replaces the older one.</item>
/// <item>An unknown opcode or an oversized request gets an error. ZooKeeper closes the connection, and clients then
/// retry indefinitely.</item>
/// <item>Resuming with a wrong password does not affect the session's connection. ZooKeeper closes that connection, so
/// anyone can disconnect any client.</item>
/// <item>A quota counts in-flight writes. ZooKeeper lets pipelined writes exceed the limit.</item>
/// <item>A setACL applies to the next request. ZooKeeper may check later pipelined writes against the old ACL.</item>
/// <item>A check outside a multi gets a reply. ZooKeeper never replies if the check succeeds.</item>
/// <item>A reconfig returns Unimplemented (−6). ZooKeeper's error code (−123) crashes old clients.</item>
/// <item>A client that has seen a higher zxid than the cluster is told that its session has expired. ZooKeeper closes
/// the connection, and the client retries indefinitely.</item>
/// <item>An exists needs the permission to read, as since 3.8.4.</item>
/// <item>An event has the zxid of its change, as in 3.9.</item>
/// <item>An ACL larger than 8 KiB is invalid, because each write to the znode copies the ACL.</item>
/// <item>The work of a multi and the reply size of a multiRead are limited, so that one request cannot stall the
/// members.</item>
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

    /// <summary>Returns whether the generator must skip a request.</summary>
    internal static bool Avoids(ZkRequest request, bool hasQuota) =>
        Operations(request).Append(request).Any(part => Avoided.Any(difference => difference.Matches(part)))
        || (hasQuota && GrowsAfterWrite(request));

    /// <summary>
    /// Returns the store's reply as 3.8.0 would send it: a create2 in a multi has a Stat only since 3.8.2.
    /// </summary>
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
    /// Replaces each successful checkWatches result with the result of the following removeWatches, because ZooKeeper's
    /// checkWatches also finds the watches of other connections.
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
    /// Returns whether a multi may add data after an earlier write. PaxosStore counts the earlier operations toward the
    /// quota, while ZooKeeper checks each operation against the usage before the multi.
    /// </summary>
    private static bool GrowsAfterWrite(ZkRequest request) =>
        Operations(request)
            .Where(operation => operation.Op != ZkOp.Check)
            .Skip(1)
            .Any(operation => operation.Op != ZkOp.Delete)
        && request.Op == ZkOp.Multi;

    private static ZkRequest[] Operations(ZkRequest request) => [.. request.Fields.OfType<ZkRequest>()];
}
