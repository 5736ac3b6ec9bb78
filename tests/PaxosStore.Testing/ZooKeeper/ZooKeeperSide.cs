namespace PaxosStore.Testing;

/// <summary>
/// Manages the clients of one server in a run, and records a transcript with normalized zxids and session IDs.
/// </summary>
internal sealed class ZooKeeperSide(int port, bool isReal) : IDisposable
{
    private readonly Dictionary<int, ZkClient> _clients = [];
    private readonly List<long> _zxids = [0];
    private readonly List<long> _sessions = [0];

    internal List<string> Lines { get; } = [];

    /// <summary>Gets the messages that the last call to <see cref="SendAsync"/> received.</summary>
    internal List<ZkMessage> Received { get; } = [];

    internal ZkClient this[int client] => _clients[client];

    /// <summary>
    /// Opens a new connection for the client. When a session is resumed, the server must close its previous connection.
    /// </summary>
    internal async Task ConnectAsync(int client, int timeoutMs, bool resume, bool oldIsOpen)
    {
        using var old = _clients.GetValueOrDefault(client);
        var now = _clients[client] = await ZkClient.ConnectAsync(
            port,
            timeoutMs,
            resume ? old!.Session : null,
            old?.LastZxid ?? 0
        );
        if (!resume)
        {
            _sessions.Add(now.Session.Id);
        }

        var samePassword = old is not null && now.Session.Password.SequenceEqual(old.Session.Password);
        Lines.Add(
            $"{client}: {(resume ? "resume" : "connect")} -> {NormalizeSession(now.Session.Id)}, "
                + $"{now.Session.TimeoutMs} ms, same password {samePassword}"
        );
        if (oldIsOpen)
        {
            await ExpectCloseAsync(old!);
        }
    }

    /// <summary>Attempts to resume a session on a separate connection. The attempt must fail.</summary>
    internal async Task TryResumeAsync(ZkSession session)
    {
        using var refused = await ZkClient.ConnectAsync(port, resume: session);
        Lines.Add(
            $"bad resume -> {NormalizeSession(refused.Session.Id)}, {refused.Session.TimeoutMs} ms, "
                + $"{Convert.ToHexString(refused.Session.Password)}"
        );
        await ExpectCloseAsync(refused);
    }

    internal async Task ExpectCloseAsync(ZkClient connection) =>
        Lines.Add((await connection.ReplyAsync())?.ToString() ?? "closed");

    /// <summary>
    /// Pipelines requests. If <paramref name="sessionEnded"/> is true, the order of the events before the last reply is
    /// ignored.
    /// </summary>
    internal async Task SendAsync(int client, IReadOnlyList<ZkRequest> requests, bool sessionEnded = false)
    {
        Received.Clear();
        await this[client].SendAsync(requests);
        foreach (var request in requests)
        {
            var reply = await this[client].ReplyAsync()
                ?? throw new EndOfStreamException($"The server closed without a reply to {request}.");
            var events = this[client].TakeEvents();
            Received.AddRange(
                sessionEnded && request == requests[^1]
                    ? events.OrderBy(e => e.ToString(), StringComparer.Ordinal)
                    : events
            );
            Received.Add(isReal ? reply : ZooKeeperDifferences.WithoutNewStats(request, reply));
        }

        if (isReal)
        {
            ZooKeeperDifferences.CorrectCheckWatches(Received);
        }

        var asked = new Queue<ZkRequest>(requests);
        Lines.AddRange(
            Received.Select(message =>
                message is ZkReply reply
                    ? $"{client}: {Show(asked.Dequeue())} -> {Show(reply)}"
                    : $"{client}: {message}"
            )
        );
    }

    public void Dispose()
    {
        foreach (var client in _clients.Values)
        {
            client.Dispose();
        }
    }

    private static ZkRequest Show(ZkRequest request) =>
        request.Fields is [long, ..] ? new ZkRequest(request.Op, [.. request.Fields.Skip(1)]) : request;

    private string Show(ZkReply reply)
    {
        var changes =
            reply.Error == ZkError.Ok
            && reply.Op
                is ZkOp.Create
                    or ZkOp.Create2
                    or ZkOp.CreateContainer
                    or ZkOp.CreateTtl
                    or ZkOp.Delete
                    or ZkOp.SetData
                    or ZkOp.SetAcl;
        var specialZxid = reply.Zxid > 0 ? null : $"zxid {reply.Zxid}";
        object?[] parts =
        [
            reply.Error,
            changes ? NormalizeZxid(reply.Zxid) : specialZxid,
            reply.Path,
            reply.Data,
            reply.Number,
            reply.Names?.Order(StringComparer.Ordinal).ToArray(),
            ShowAcl(reply.Acl),
            reply.Stat is { } stat ? Show(stat, reply.Zxid) : null,
        ];
        var results = reply.Results?.Select(result => $"{{{result.Op} {Show(result)}}}") ?? [];
        return string.Join(' ', parts.OfType<object>().Select(ZkRequest.Show).Concat(results));
    }

    // ZooKeeper expands the scheme auth in the order of a hash set, so the digest entries have no order among
    // themselves.
    private static string[]? ShowAcl(ZkAcl[]? acl) =>
        acl is null
            ? null
            :
            [
                .. acl.Select(entry => entry.Scheme == "digest" ? $"digest={entry.Permissions}" : entry.ToString()),
                .. acl.Where(entry => entry.Scheme == "digest")
                    .Select(entry => entry.ToString())
                    .Order(StringComparer.Ordinal),
            ];

    private string Show(ZkStat stat, long replyZxid) =>
        $"c {NormalizeZxid(stat.Czxid)} m {NormalizeZxid(stat.Mzxid)} p {NormalizeZxid(stat.Pzxid)} "
        + $"v{stat.Version} cv{stat.Cversion} av{stat.Aversion} {NormalizeSession(stat.EphemeralOwner)} length "
        + $"{stat.DataLength} children "
        + $"{stat.NumChildren}{(stat.Ctime == 0 ? " no ctime" : "")}"
        + $"{(stat.Ctime > stat.Mtime ? " ctime > mtime" : "")}"
        + (Math.Max(stat.Mzxid, stat.Pzxid) > replyZxid ? " newer than its reply" : "");

    /// <summary>
    /// Returns the rank of a zxid among those seen so far, with an asterisk if it is new. Equal transcripts therefore
    /// imply the same relative order of zxids.
    /// </summary>
    private string NormalizeZxid(long zxid)
    {
        var rank = _zxids.BinarySearch(zxid);
        if (rank >= 0)
        {
            return $"z{rank}";
        }

        _zxids.Insert(~rank, zxid);
        return $"z{~rank}*";
    }

    private string NormalizeSession(long id) =>
        _sessions.IndexOf(id) is var index and >= 0 ? $"s{index}" : $"unknown session {id:x}";
}
