using System.Buffers.Binary;
using System.Collections.Immutable;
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
/// reordered, and no write is applied after a lost write. If the store refuses a write, the writes that the client has
/// already sent behind it fail too.
/// </summary>
internal sealed class Connection(
    IDuplexPipe transport,
    ConnectionAccount memory,
    RequestAccount account,
    Client client,
    CallerStore store,
    Responder responder,
    JuteWriter output,
    ZooKeeperOptions options,
    RefusalLog refusals,
    CancellationToken cancellation
)
{
    private const int FlushBytes = 64 << 10;
    private const int MaxWriteBytes = 2 * FlushBytes;
    private const int PingXid = -2;

    private readonly SaslExchange _sasl = new(client, options, refusals);
    private readonly RequestRecorder _recorder = new(store, output);
    private readonly RequestBatch _batch = new(transport.Input, account, client, options, refusals, cancellation);
    private bool _isAdmitted;
    private bool _isClosing;

    // Whether this member has made a linearizable read since the current batch of requests arrived. One such read
    // serves the whole batch.
    private bool _isCurrent;

    private List<Call> Calls => _batch.Calls;

    /// <summary>Serves requests until the connection closes.</summary>
    /// <exception cref="KvException">A request failed in the store, or the session has expired or moved.</exception>
    public async Task RunAsync()
    {
        account.KeepAliveUntil = KeepAliveUntilAsync;
        await FlushAsync();
        while (!_isClosing)
        {
            if (responder.Watcher is not null)
            {
                await SendEventsUntilAsync(_batch.WaitForInputAsync());
            }

            _batch.Parse(await _batch.ReadAsync());
            if (Calls is [{ Request: Request.Ping }] && client.Lease.WaitForOtherPingsAsync() is { } due)
            {
                // Only the ping's reply waits: neither an event nor the next request does.
                await SendEventsUntilAsync(Task.WhenAny(due, _batch.WaitForInputAsync()));
            }

            if (Calls.Count > 0)
            {
                await ServeBatchAsync();
            }

            _isClosing |= _batch.IsLast;
        }
    }

    private async ValueTask ServeBatchAsync()
    {
        var receivedAt = client.Traffic.RecordReceived(Calls.Count);
        _recorder.OnBatchReceived();
        memory.OnReaderBusy();
        _isCurrent = false;

        var next = 0;
        while (next < Calls.Count && !_isClosing)
        {
            var request = Calls[next].Request;
            account.Memory.Subject = request.GetType();
            account.Clock.Operation = request.GetType().Name;
            using var activity =
                request is Request.Ping ? null : ApiDiagnostics.StartRequest("zookeeper", request.GetType().Name);
            store.Origin = store.Origin.As(client.Identity.Name);
            if (store.View.Auth.Enabled || !_isAdmitted || client.Identity.Scope != ZnodeScope.All)
            {
                await AdmitAsync();
            }

            if (options.RequireSasl && !_sasl.IsAuthenticated && NeedsUser(request))
            {
                refusals.SaslMissing(client.Address);
                output.Reply(Calls[next].Xid, 0, ZnodeError.SaslRequired).End();
                _recorder.Record(Calls[next], ZnodeError.SaslRequired);
                _isClosing = true;
            }
            else if (_isAdmitted && (IsOversized(request) || (_batch.HasReadAhead && request is Request.Write)))
            {
                await RefuseAsync(Calls[next], ZnodeError.ConnectionLoss);
                next++;
            }
            else if (_isAdmitted && request is Request.Write)
            {
                next += await WriteAsync(next);
            }
            else
            {
                _recorder.Record(Calls[next], await AnswerAsync(Calls[next]));
                next++;
            }

            await FlushIfFullAsync();
        }

        // If the batch ended with the sign-in, admit the client now instead of at its next request.
        if (!_isAdmitted && !_isClosing)
        {
            await AdmitAsync();
        }

        await FlushAsync();
        client.Traffic.RecordAnswered(Calls.Count, receivedAt);
        memory.OnReaderIdle();
        _batch.Clear();
    }

    /// <summary>
    /// Sends events until a task completes. Events do not show that the client is alive, so they do not renew the
    /// session.
    /// </summary>
    private async ValueTask SendEventsUntilAsync(Task end)
    {
        while (responder.Watcher is { } watcher && await Task.WhenAny(end, watcher.ReadyAsync()) != end)
        {
            await AdmitAsync();
            await CatchUpAsync();
            watcher.Send(output, long.MaxValue);
            await SendAsync();
        }

        await end;
    }

    /// <summary>
    /// Requires a valid user while this API is closed. If the user later becomes invalid, the connection closes
    /// and its watches are removed.
    /// </summary>
    private async ValueTask AdmitAsync()
    {
        try
        {
            await store.AdmitAsync(AccessRule.User);
            client.Identity.Scope = ZnodeScope.Of(store.View, store.LastCaller);
            _isAdmitted = !options.RequireSasl || _sasl.IsAuthenticated;
            if (_isAdmitted)
            {
                await client.Lease.AdmitAsync(memory.Caller);
            }
        }
        catch (KvException e)
            when (!_isAdmitted
                && e.Code is KvErrorCode.UserEmpty or KvErrorCode.AuthFailed or KvErrorCode.PermissionDenied
            )
        {
            if (e.Code == KvErrorCode.AuthFailed)
            {
                store.RecordRefusedSignIn(client.Identity.Credentials.Login?.User);
            }

            client.Identity.ForgetLogin();
        }
    }

    /// <summary>Handles one request without writing to the tree, and returns its error code.</summary>
    private async ValueTask<ZnodeError> AnswerAsync(Call call)
    {
        var request = call.Request;
        if (NeedsUser(request) && !_isAdmitted)
        {
            request = new Request.Refused(ZnodeError.NoAuth);
        }

        switch (request)
        {
            case Request.Auth auth:
                await SendPendingEventsAsync();
                _isClosing = !client.Identity.Authenticate(auth);
                var error = _isClosing ? ZnodeError.AuthFailed : ZnodeError.None;
                output.Reply(call.Xid, 0, error).End();
                return error;
            case Request.Sasl sasl:
                await SendPendingEventsAsync();
                AnswerSasl(call.Xid, sasl);
                return _isClosing ? ZnodeError.AuthFailed : ZnodeError.None;
            case Request.Sync:
                await FlushAsync();
                await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
                break;
            case Request.CloseSession:
                await FlushAsync();
                await client.Lease.CloseAsync(store.Client);
                _isClosing = true;
                break;
        }

        await ReadAsync(call.Xid, request, revision: null);
        return responder.LastError;
    }

    /// <summary>Answers a request from the latest tree, or from an earlier revision.</summary>
    private async ValueTask ReadAsync(int xid, Request request, long? revision)
    {
        using var read = await account.AdmitReadAsync(cancellation);
        responder.Answer(xid, request, revision, account);
        account.Memory.EndRead();
    }

    private async ValueTask CatchUpAsync()
    {
        if (responder.Watcher is not null)
        {
            using var read = await account.AdmitReadAsync(cancellation);
            responder.CatchUp(account);
            account.Memory.EndRead();
        }
    }

    /// <summary>
    /// Renews the session and sends the replies to pings, which clients accept at any time. The client's own pings
    /// wait behind its read, so it would otherwise take the member for dead, and its session would expire.
    /// </summary>
    private async Task KeepAliveUntilAsync(Task admitted)
    {
        // Many short waits in one batch need no ping, as long as the reply to each read leaves before the next wait.
        await FlushAsync();
        while (await Task.WhenAny(admitted, Task.Delay(client.Lease.TimeoutMs / 6, cancellation)) != admitted)
        {
            cancellation.ThrowIfCancellationRequested();
            output.Reply(PingXid, 0).End();
            await FlushAsync();
        }

        await admitted;
    }

    /// <summary>Answers a request that a limit of the store refuses, and fails the writes behind it.</summary>
    /// <remarks>
    /// <list type="number">
    /// <item>A client sends a configuration and then a marker "ready", without waiting for the first reply.</item>
    /// <item>The configuration is too large, or does not fit. ZooKeeper would apply both writes or neither.</item>
    /// <item>If the marker were applied, its readers would take the old configuration for the new one.</item>
    /// </list>
    /// ZooKeeper closes the connection. It stays open here, so that the client keeps its locks and can free space.
    /// </remarks>
    private async ValueTask RefuseAsync(Call call, ZnodeError error)
    {
        if (!_batch.HasReadAhead)
        {
            await _batch.ReadAheadAsync();
        }

        await ReadAsync(call.Xid, new Request.Refused(error), revision: null);
        _recorder.Record(call, error);
    }

    private static bool IsOversized(Request request) => request is Request.Refused { OversizedBytes: not null };

    private static bool NeedsUser(Request request) =>
        request is not (Request.Auth or Request.Sasl or Request.WhoAmI or Request.Ping or Request.CloseSession);

    /// <summary>Sends the events that were authorized with the current identities, before these change.</summary>
    private async ValueTask SendPendingEventsAsync()
    {
        await CatchUpAsync();
        responder.Watcher?.Send(output, long.MaxValue);
        await FlushAsync();
    }

    private void AnswerSasl(int xid, Request.Sasl request)
    {
        if (_sasl.Evaluate(request.Token) is { } token)
        {
            output.Reply(xid, 0).Text(token).End();
            return;
        }

        // Java's client reads a token even after an error.
        output.Reply(xid, 0, ZnodeError.AuthFailed).Buffer(null).End();
        _isClosing = true;
    }

    /// <summary>
    /// Returns the operations of a write. Without SASL users, a <c>sasl</c> ACL would lock everyone out. It becomes the
    /// empty ACL, so that the store reports InvalidACL in ZooKeeper's order of errors.
    /// </summary>
    private ImmutableArray<ZnodeOp> GetOps(Request.Write write)
    {
        if (options.SaslUsers.Count > 0 || !write.Ops.Any(static op => op.HasSaslAcl()))
        {
            return write.Ops;
        }

        refusals.SaslNotConfigured(client.Address);
        return [.. write.Ops.Select(WithoutSaslAcl)];

        static ZnodeOp WithoutSaslAcl(ZnodeOp op) =>
            op switch
            {
                ZnodeCreate create when op.HasSaslAcl() => create with { Acl = [] },
                ZnodeSetAcl set when op.HasSaslAcl() => set with { Acl = [] },
                _ => op,
            };
    }

    /// <summary>
    /// Executes consecutive writes as one command, and returns the number of requests handled. The batch may include
    /// reads. Each read sees the tree at the revision of the preceding write.
    /// </summary>
    private async ValueTask<int> WriteAsync(int first)
    {
        var (commands, positions) = CollectWrites(first);
        await FlushAsync();
        var results = await TryEvaluateAsync(commands[0]) is { } result ? [result] : await ExecuteAsync(commands);

        // The store may run only the first writes of a sequence, for example when the caller has used up its share of
        // work. The writes without a result did not run, and are sent again next.
        var last = positions[results.Count - 1];
        await SendResultsAsync(first, last, results);
        return last - first + 1;
    }

    /// <summary>Returns the commands for consecutive writes, and the positions of their requests.</summary>
    private (List<ZnodeWriteCommand> Commands, List<int> Positions) CollectWrites(int first)
    {
        var commands = new List<ZnodeWriteCommand>();
        var positions = new List<int>();
        for (var i = first; i < Calls.Count; i++)
        {
            if (Responder.IsPureRead(Calls[i].Request) && !IsOversized(Calls[i].Request))
            {
                continue;
            }

            // The log does not check the scope, so a write that leaves it must come first, where it is evaluated.
            if (Calls[i].Request is not Request.Write write || (i > first && Refuse(write.Ops) is not null))
            {
                break;
            }

            commands.Add(
                new ZnodeWriteCommand(client.Lease.Session, client.Identity.Ids, GetOps(write), options.EnforceQuota)
            );
            positions.Add(i);
        }

        return (commands, positions);
    }

    private async ValueTask SendResultsAsync(int first, int last, IReadOnlyList<KvResult> results)
    {
        await CatchUpAsync();
        var writeIndex = -1;
        for (var i = first; i <= last; i++)
        {
            var (xid, request, _) = Calls[i];
            if (request is Request.Write)
            {
                writeIndex++;
            }

            var result = results[writeIndex];
            switch (request)
            {
                case Request.Write when result is RefusedResult { Code: KvErrorCode.NoSpace or KvErrorCode.NoMemory }:
                    refusals.Count(RefusalCause.Space);
                    refusals.WriteRefusedForSpace(client.Address);
                    await RefuseAsync(Calls[i], ZnodeError.ConnectionLoss);
                    break;
                case Request.Write when result is RefusedResult { Code: KvErrorCode.QuotaExceeded }:
                    // Old clients crash on ZooKeeper's code for a quota, so by default they get that of a full store.
                    var error = options.EnforceQuota ? ZnodeError.QuotaExceeded : ZnodeError.ConnectionLoss;
                    refusals.PrefixQuotaExceeded(client.Address);
                    await RefuseAsync(Calls[i], error);
                    break;
                case Request.Write when result is RefusedResult { Code: KvErrorCode.TooCostly }:
                    await RefuseAsync(Calls[i], ZnodeError.BadArguments);
                    break;
                case Request.Write write:
                    var written = (ZnodeWriteResult)result.OrThrow(store.View);
                    if (written.Error == ZnodeError.QuotaExceeded)
                    {
                        refusals.ZnodeQuotaExceeded(client.Address);
                    }

                    responder.Answer(xid, write, written);
                    var failedOp = written.Error == ZnodeError.None ? 0 : written.Outcomes.Length - 1;
                    _recorder.Record(Calls[i], written.Error, failedOp);
                    break;
                default:
                    await ReadAsync(xid, request, result.Revision);
                    _recorder.Record(Calls[i], responder.LastError);
                    break;
            }

            await FlushIfFullAsync();
        }
    }

    private ZnodeWriteResult? Refuse(ImmutableArray<ZnodeOp> ops) => client.Identity.Scope.Refuse(store.View, ops);

    /// <summary>Answers a write without the log if it changes nothing, such as one that an ACL denies.</summary>
    private async ValueTask<ZnodeWriteResult?> TryEvaluateAsync(ZnodeWriteCommand command)
    {
        if (Refuse(command.Ops) is { } refused)
        {
            return refused;
        }

        while (true)
        {
            var caller = (await store.ReadAsync(ReadConsistency.Serializable, cancellation)).Caller;
            ZnodeWriteResult? result;
            using (await account.AdmitReadAsync(cancellation))
            {
                result = (command with { Caller = caller }).TryEvaluate(account.Meter(store.View));
            }

            account.Memory.EndRead();
            if (result is null || _isCurrent)
            {
                return result;
            }

            // The write fails or changes nothing on the local state, but this member may lag. Catch up and evaluate it
            // again before answering.
            await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
            _isCurrent = true;
        }
    }

    private async ValueTask<IReadOnlyList<KvResult>> ExecuteAsync(List<ZnodeWriteCommand> commands)
    {
        try
        {
            var result = await store.ExecuteAsync(
                commands is [var only] ? only : new SequenceCommand([.. commands]) { StopsAtRefusal = true },
                cancellation
            );
            return result is SequenceResult sequence ? sequence.Results : [result];
        }
        catch (KvException e)
            when (e is { Code: KvErrorCode.NoSpace or KvErrorCode.NoMemory, Outcome: KvOutcome.DidNotHappen }
                && commands.Count > 1
            )
        {
            // Full disks make the store refuse the whole sequence, including the deletes that would free space. So send
            // the commands one at a time.
            return await ExecuteAsync(commands[..1]);
        }
        catch (KvException e)
            when (e.Outcome == KvOutcome.DidNotHappen
                && e.Code
                    is KvErrorCode.NoSpace
                        or KvErrorCode.NoMemory
                        or KvErrorCode.QuotaExceeded
                        or KvErrorCode.TooCostly
            )
        {
            // Keep the connection open, so that the client can read, delete or split its request. Only a single
            // command fails this way; a sequence reports errors per command.
            return [new RefusedResult(e.Code) { Revision = store.View.Revision }];
        }
    }

    private ValueTask FlushIfFullAsync() => output.Length >= FlushBytes ? FlushAsync() : ValueTask.CompletedTask;

    private async ValueTask FlushAsync()
    {
        if (output.Length == 0)
        {
            return;
        }

        if (!_isClosing)
        {
            await client.Lease.EnsureRenewedAsync();
        }

        await SendAsync();
    }

    /// <summary>
    /// Sends the buffered frames. If the client stops reading, the lease is not renewed, and its expiry closes the
    /// connection.
    /// </summary>
    private async ValueTask SendAsync()
    {
        client.Traffic.RecordSent(output.Frames);
        account.Memory.BeginSending();
        var rest = output.Written;
        while (!rest.IsEmpty)
        {
            // Send each frame in its own TLS record. kazoo polls the socket before every frame, so it would miss a
            // frame that its TLS library has already buffered.
            var length = client.IsTls ? 4 + BinaryPrimitives.ReadInt32BigEndian(rest.Span) : rest.Length;
            for (var offset = 0; offset < length; offset += MaxWriteBytes)
            {
                await transport.Output.WriteAsync(rest[offset..Math.Min(length, offset + MaxWriteBytes)], cancellation);
            }

            rest = rest[length..];
        }

        _recorder.OnSent();
        output.Clear();
        account.Memory.EndReply();
    }
}
