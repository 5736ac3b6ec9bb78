using System.Buffers.Binary;
using System.IO.Pipelines;
using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Serves the requests of one session in order. Pending writes are batched into one command, and only one command is in
/// flight at a time. If the outcome of a command is unknown, the connection closes. As a result, writes are never
/// reordered, and no write is applied after a lost write.
/// </summary>
internal sealed class Connection(
    IDuplexPipe transport,
    ConnectionAccount account,
    Client client,
    CallerStore store,
    Responder responder,
    JuteWriter output,
    ZooKeeperOptions options,
    CancellationToken end
)
{
    private const int BatchBytes = 512 << 10;
    private const int BatchCalls = 1_000;
    private const int FlushBytes = 64 << 10;

    private readonly RequestFrames _frames = new(options.MaxRequestBytes);
    private readonly List<Call> _calls = [];
    private bool _isAdmitted;
    private bool _isOver;

    /// <summary>Serves requests until the connection closes.</summary>
    /// <exception cref="KvException">A request failed in the store, or the session has expired or moved.</exception>
    public async Task RunAsync()
    {
        await FlushAsync();
        while (!_isOver)
        {
            var reading = transport.Input.ReadAsync(end);
            var isLast = TakeCalls(
                responder.Watcher is { } watcher ? await SendEventsUntilAsync(reading.AsTask(), watcher) : await reading
            );
            var begun = client.Traffic.Receive(_calls.Count);
            if (_calls.Count > 0)
            {
                account.BeginRequest();
            }

            for (var next = 0; next < _calls.Count && !_isOver; )
            {
                var request = _calls[next].Request;
                using var activity =
                    request is Request.Ping ? null : ApiDiagnostics.StartRequest("zookeeper", request.GetType().Name);
                if (store.View.Auth.Enabled || !_isAdmitted)
                {
                    await AdmitAsync();
                }

                next +=
                    _isAdmitted && request is Request.Write ? await WriteAsync(next) : await AnswerAsync(_calls[next]);
                if (output.Length >= FlushBytes)
                {
                    await FlushAsync();
                }
            }

            await FlushAsync();
            client.Traffic.Answer(_calls.Count, begun);
            if (_calls.Count > 0)
            {
                account.EndRequest();
            }

            _calls.Clear();
            _isOver |= isLast;
        }
    }

    /// <summary>
    /// Sends events until the read completes. Events do not show that the client is alive, so they do not renew the
    /// session.
    /// </summary>
    private async ValueTask<ReadResult> SendEventsUntilAsync(Task<ReadResult> reading, Watcher watcher)
    {
        while (await Task.WhenAny(reading, watcher.ReadyAsync()) != reading)
        {
            await AdmitAsync();
            watcher.Send(output, long.MaxValue);
            await SendAsync();
        }

        return await reading;
    }

    /// <summary>Parses the next batch of requests. Returns true if the input has ended or is malformed.</summary>
    private bool TakeCalls(ReadResult read)
    {
        var bytes = read.Buffer;
        for (
            var size = 0;
            size < BatchBytes && _calls.Count < BatchCalls;
            size += _calls[^1].Bytes + client.Identity.Bytes
        )
        {
            if (_frames.Take(ref bytes) is not { } call)
            {
                transport.Input.AdvanceTo(bytes.Start, bytes.End);
                return read.IsCompleted || _frames.IsBroken;
            }

            _calls.Add(call);
        }

        transport.Input.AdvanceTo(bytes.Start);
        return false;
    }

    /// <summary>
    /// Requires a valid user while authentication is enabled. If the user later becomes invalid, the connection closes
    /// and its watches are removed.
    /// </summary>
    private async ValueTask AdmitAsync()
    {
        try
        {
            await store.AdmitAsync(AccessRule.User);
            _isAdmitted = true;
        }
        catch (KvException e)
            when (!_isAdmitted
                && e.Code is KvErrorCode.UserEmpty or KvErrorCode.AuthFailed or KvErrorCode.PermissionDenied
            )
        {
            client.Identity.ForgetLogin();
        }
    }

    /// <summary>Handles one request without writing to the tree.</summary>
    private async ValueTask<int> AnswerAsync(Call call)
    {
        var request = call.Request;
        if (
            !_isAdmitted
            && request is not (Request.Auth or Request.Sasl or Request.WhoAmI or Request.Ping or Request.CloseSession)
        )
        {
            request = new Request.Refused(ZnodeError.NoAuth);
        }

        switch (request)
        {
            case Request.Auth auth:
                // Send pending events first: they were authorized with the previous identities.
                responder.Watcher?.Send(output, responder.View.Revision);
                await FlushAsync();
                _isOver = !client.Identity.Authenticate(auth);
                output.Reply(call.Xid, 0, _isOver ? ZnodeError.AuthFailed : ZnodeError.None).End();
                return 1;
            case Request.Sync:
                await FlushAsync();
                await store.ReadAsync(ReadConsistency.Linearizable, end);
                break;
            case Request.CloseSession:
                await FlushAsync();
                await client.Lease.CloseAsync();
                _isOver = true;
                break;
        }

        responder.Answer(call.Xid, request, new ZnodeTree(responder.View));
        return 1;
    }

    /// <summary>
    /// Executes consecutive writes as one command, and returns the number of requests handled. The batch may include
    /// reads. Each read sees the tree at the revision of the preceding write.
    /// </summary>
    private async ValueTask<int> WriteAsync(int first)
    {
        var commands = new List<KvCommand>();
        var last = first;
        HashSet<string>? copied = null;
        for (var i = first; i < _calls.Count; i++)
        {
            if (Responder.OnlyReads(_calls[i].Request))
            {
                continue;
            }

            if (_calls[i].Request is not Request.Write write)
            {
                break;
            }

            commands.Add(
                new ZnodeWriteCommand(client.Lease.Session, client.Identity.Ids, write.Ops, options.EnforceQuota)
            );
            last = i;

            // These small requests copy the znode's data, and the quota is checked only between commands. End the batch
            // when a path repeats.
            if (write.Ops is [(ZnodeSetAcl or ZnodeRestore) and var op] && !(copied ??= []).Add(op.Path))
            {
                break;
            }

            // End the batch after an expensive subtree count, so that other clients are not starved.
            if (write.Ops.Any(static op => op is ZnodeCreate create && create.CountsSubtree()))
            {
                break;
            }
        }

        await FlushAsync();
        var results = await ExecuteAsync(commands);
        var view = responder.View;
        for (var (i, written) = (first, -1); i <= last; i++)
        {
            var (xid, request, _) = _calls[i];
            var result = results[request is Request.Write ? ++written : written];
            if (request is Request.Write && result is RefusedResult { Code: KvErrorCode.NoSpace })
            {
                request = new Request.Refused(ZnodeError.ConnectionLoss);
            }

            if (request is Request.Write write)
            {
                responder.Answer(xid, write, (ZnodeWriteResult)result.OrThrow(view));
            }
            else
            {
                responder.Answer(xid, request, new ZnodeTree(view, result.Revision));
            }

            if (output.Length >= FlushBytes)
            {
                await FlushAsync();
            }
        }

        return last - first + 1;
    }

    private async ValueTask<IReadOnlyList<KvResult>> ExecuteAsync(List<KvCommand> commands)
    {
        try
        {
            var result = await store.ExecuteAsync(
                commands is [var only] ? only : new SequenceCommand([.. commands]),
                end
            );
            return result is SequenceResult sequence ? sequence.Results : [result];
        }
        catch (KvException e) when (e.Code == KvErrorCode.NoSpace)
        {
            // Keep the connection open when the store is full, so that the client can read and delete. Only a single
            // command fails this way; a sequence reports errors per command.
            return [new RefusedResult(e.Code) { Revision = responder.View.Revision }];
        }
    }

    private async ValueTask FlushAsync()
    {
        if (output.Length == 0)
        {
            return;
        }

        if (!_isOver)
        {
            await client.Lease.SecureAsync();
        }

        await SendAsync();
    }

    /// <summary>
    /// Sends the buffered frames. If the client stops reading, the lease is not renewed, and its expiry closes the
    /// connection.
    /// </summary>
    private async ValueTask SendAsync()
    {
        client.Traffic.Send(output.Frames);
        for (var rest = output.Written; !rest.IsEmpty; )
        {
            // Send each frame in its own TLS record. kazoo polls the socket before every frame, so it would miss a
            // frame that its TLS library has already buffered.
            var length = client.IsTls ? 4 + BinaryPrimitives.ReadInt32BigEndian(rest.Span) : rest.Length;
            await transport.Output.WriteAsync(rest[..length], end);
            rest = rest[length..];
        }

        output.Clear();
    }
}
