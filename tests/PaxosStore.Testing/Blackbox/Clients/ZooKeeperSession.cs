namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>One ZooKeeper session. It moves to another member at random and after each error.</summary>
internal sealed class ZooKeeperSession(ClusterAccess access, Random random, TimeSpan timeout) : IDisposable
{
    private ZkClient? _connection;
    private long _lastZxid;

    /// <summary>Gets the reply to the last successful handshake, or null before the first one.</summary>
    public ZkSession? Granted { get; private set; }

    public string Member { get; private set; } = "";

    /// <summary>Sends a request. Returns null if the session has ended, in which case nothing was sent.</summary>
    /// <param name="request">The request.</param>
    /// <param name="expected">The errors that are regular replies.</param>
    /// <exception cref="NotAppliedException">No member accepted the session, or the request was denied.</exception>
    public async Task<ZkReply?> AskAsync(ZkRequest request, params ZkError[] expected)
    {
        // A read must use the connection of the sync before it.
        var isRead = request.Op is ZkOp.GetData or ZkOp.Exists;
        try
        {
            if ((_connection is null || random.Next(50) == 0) && !await ConnectAsync())
            {
                return null;
            }

            if (isRead)
            {
                Verify(await _connection!.AskAsync(ZkRequest.Sync()), []);
            }

            return Verify(await _connection!.AskAsync(request), expected);
        }
        catch
        {
            Disconnect();
            throw;
        }
    }

    /// <summary>Closes the connection without closing the session.</summary>
    public void Disconnect()
    {
        _lastZxid = Math.Max(_lastZxid, _connection?.LastZxid ?? 0);
        _connection?.Dispose();
        _connection = null;
    }

    public void Dispose() => Disconnect();

    private static ZkReply Verify(ZkReply reply, ZkError[] expected) =>
        reply.Error switch
        {
            var error when error == ZkError.Ok || expected.Contains(error) => reply,
            ZkError.NoAuth => throw new NotAppliedException($"{reply.Op} failed with {reply.Error}"),
            _ => throw new IOException($"{reply.Op} failed with {reply.Error}"),
        };

    private async Task<bool> ConnectAsync()
    {
        Disconnect();
        Member = access.AnyMember(random, except: Member).Name;
        try
        {
            _connection = await ZkClient.DialAsync(access.Ports.ZooKeeper(Member));
            _connection.MaxWait = ClusterAccess.Timeout;
            await _connection.HandshakeAsync((int)timeout.TotalMilliseconds, Granted, _lastZxid);
            if (_connection.Session.Id == 0)
            {
                Disconnect();
                return false;
            }

            Granted = _connection.Session;
            if (access.Password is { } password)
            {
                Verify(await _connection.AskAsync(ZkRequest.Auth($"root:{password}")), []);
            }

            return true;
        }
        catch (Exception e) when (e is IOException or TimeoutException)
        {
            throw new NotAppliedException($"no connection to {Member}: {e.Message}", e);
        }
    }
}
