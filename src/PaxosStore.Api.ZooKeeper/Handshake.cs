using System.Buffers;
using System.Buffers.Binary;
using System.IO.Pipelines;
using System.Net;
using System.Security.Cryptography;
using System.Text;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Logging;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Handles a new connection: responds to a four-letter word, or establishes a session and runs a
/// <see cref="Connection"/>.
/// </summary>
internal sealed class Handshake(
    IKvStore store,
    Authenticator authenticator,
    StartupGate gate,
    OutageMonitor outages,
    StreamCancellation streams,
    Clients clients,
    WatchTable watches,
    AdminCommands commands,
    ZooKeeperOptions options,
    TimeProvider time,
    RefusalLog refusals,
    ILogger<Handshake> logger
)
{
    private const int PasswordBytes = 16;
    private const int MaxConnectBytes = 4096;

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    private readonly AddressLimit _limit = new(options.MaxClientConnections);

    public async Task OnConnectedAsync(ConnectionContext connection)
    {
        var remote = GetAddress(connection);
        if (!_limit.TryAcquire(remote.Address))
        {
            refusals.Count(RefusalCause.Connections);
            refusals.TooManyClientConnections(remote, options.MaxClientConnections);
            return;
        }

        try
        {
            await HandleAsync(connection);
        }
        finally
        {
            _limit.Release(remote.Address);
        }
    }

    private static IPEndPoint GetAddress(ConnectionContext connection)
    {
        var remote = (IPEndPoint)connection.RemoteEndPoint!;
        return remote.Address.IsIPv4MappedToIPv6 ? new IPEndPoint(remote.Address.MapToIPv4(), remote.Port) : remote;
    }

    private async Task HandleAsync(ConnectionContext connection)
    {
        using var account = connection.Features.GetRequiredFeature<ConnectionAccount>().OpenRequest();
        using var cancellation = new CancellationTokenSource(ConnectTimeout, time);
        try
        {
            var first = await ReadAsync(connection.Transport.Input, 4, cancellation.Token);
            var length = BinaryPrimitives.ReadUInt32BigEndian(first);
            if (length <= MaxConnectBytes)
            {
                await ConnectAsync(
                    connection,
                    account,
                    ConnectRequest.Decode(await ReadAsync(connection.Transport.Input, (int)length, cancellation.Token)),
                    cancellation
                );
            }
            else
            {
                await commands.AnswerAsync(
                    Encoding.Latin1.GetString(first),
                    connection.Transport.Output,
                    account,
                    cancellation.Token
                );
            }
        }
        catch (Exception e) when (e is KvException or FormatException or IOException or OperationCanceledException)
        {
            if (e is KvException { Code: KvErrorCode.ShareExceeded })
            {
                refusals.TableFull(connection.RemoteEndPoint, "ZooKeeper sessions");
            }

            // Close without an error code, so that the client tries another server and keeps its locks.
            logger.ConnectionEnded(connection.RemoteEndPoint, e.Message);
            if (cancellation.IsCancellationRequested)
            {
                connection.Abort();
            }
        }
        finally
        {
            await cancellation.CancelAsync();
        }
    }

    private static async Task<byte[]> ReadAsync(PipeReader input, int length, CancellationToken cancellation)
    {
        var buffer = length == 0 ? default : (await input.ReadAtLeastAsync(length, cancellation)).Buffer;
        if (buffer.IsEmpty || buffer.Length < length)
        {
            throw new EndOfStreamException();
        }

        var bytes = buffer.Slice(0, length).ToArray();
        input.AdvanceTo(buffer.GetPosition(length));
        return bytes;
    }

    private async Task<bool> HasLeaderAsync(TimeSpan maxWait, CancellationToken cancellation)
    {
        var election = outages.WaitForLeaderAsync(cancellation).AsTask();
        await ((Task)election.WaitAsync(maxWait, time, cancellation)).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing
        );
        return election is { IsCompletedSuccessfully: true, Result: true } && store.Outage == Outage.None;
    }

    private async Task ConnectAsync(
        ConnectionContext connection,
        RequestAccount account,
        ConnectRequest request,
        CancellationTokenSource cancellation
    )
    {
        // Wait for a starting member or an election for at most a quarter of the session timeout. The client needs the
        // rest to try the other members before its session expires.
        var timeoutMs = Math.Clamp(request.TimeoutMs, options.MinTimeoutMs, options.MaxTimeoutMs);
        var maxWait = TimeSpan.FromMilliseconds(timeoutMs / 4);
        await gate.PassAsync(maxWait, cancellation.Token);
        if (!await HasLeaderAsync(maxWait, cancellation.Token))
        {
            throw new KvException(KvErrorCode.NoLeader);
        }

        using var outage = streams.Begin(StreamNeed.Leader, CancellationToken.None);
        await using var _ = outage.Token.Register(cancellation.Cancel);

        var lease = new SessionLease(store, options, time, GetAddress(connection).Address, cancellation);
        var output = new JuteWriter(bytes => account.Memory.ChargeReply(bytes));
        var password = request.SessionId == 0 ? RandomNumberGenerator.GetBytes(PasswordBytes) : request.Password;
        if (
            !await HasReachedAsync(request.LastZxid, connection, cancellation.Token)
            || !await lease.ConnectAsync(request, password)
        )
        {
            output.Connected(request, timeoutMs: 0, sessionId: 0, new byte[PasswordBytes]);
            await connection.Transport.Output.WriteAsync(output.Written, cancellation.Token);
            return;
        }

        output.Connected(request, lease.TimeoutMs, lease.Session.Id, password);
        await ServeAsync(connection, account, lease, output, cancellation.Token);
    }

    /// <summary>
    /// Waits until this member has reached the client's last zxid. Returns false if the zxid is ahead of the cluster,
    /// which means that it comes from another cluster. The session is then reported as expired, because the client
    /// would retry forever if the connection were only closed (kazoo #42).
    /// </summary>
    private async ValueTask<bool> HasReachedAsync(
        long zxid,
        ConnectionContext connection,
        CancellationToken cancellation
    )
    {
        if (
            zxid <= store.View.Revision
            || zxid <= (await store.ReadAsync(ReadConsistency.Linearizable, cancellation)).Revision
        )
        {
            return true;
        }

        refusals.ClientFromOtherCluster(connection.RemoteEndPoint, zxid);
        return false;
    }

    private async Task ServeAsync(
        ConnectionContext connection,
        RequestAccount account,
        SessionLease lease,
        JuteWriter output,
        CancellationToken cancellation
    )
    {
        var address = GetAddress(connection);
        var tls = connection.Features.Get<ITlsConnectionFeature>();
        var user = Credentials.GetUser(connection.Features, tls?.ClientCertificate);
        var identity = new ClientIdentity(address.Address, tls?.ClientCertificate, options.SuperDigest, user);
        var client = new Client(
            address,
            tls is not null,
            time.GetUtcNow(),
            identity,
            lease,
            new Traffic(time, clients.Total),
            connection.Abort
        );
        var memory = connection.Features.GetRequiredFeature<ConnectionAccount>();
        using var responder = new Responder(store, watches, lease.Session.Id, identity, output, account);
        clients.Add(client);
        try
        {
            var caller = authenticator.For(
                ChangeSource.ZooKeeper,
                () => identity.Credentials,
                isLong: true,
                account,
                cancellation
            );
            await new Connection(
                connection.Transport,
                memory,
                account,
                client,
                caller,
                responder,
                output,
                options,
                refusals,
                cancellation
            ).RunAsync();
        }
        finally
        {
            clients.Remove(client);
        }
    }
}
