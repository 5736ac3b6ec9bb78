using System.Collections.Immutable;
using System.Threading.Channels;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>Implements etcd's Lease service.</summary>
internal sealed class LeaseService(
    IKvStore store,
    ReplyHeaders headers,
    IOptions<EtcdApiOptions> options,
    StreamCancellation streams
) : Lease.LeaseBase
{
    // The maximum number of renewals per command.
    private const int KeepAliveBatch = 1024;

    private readonly EtcdApiOptions _limits = options.Value;

    /// <inheritdoc/>
    public override async Task<LeaseGrantResponse> LeaseGrant(LeaseGrantRequest request, ServerCallContext context)
    {
        var command = new LeaseGrantCommand(request.ID, ToKv.ConvertTtl(request.TTL, _limits));
        var result = (LeaseGrantResult)await context.Store().ExecuteAsync(command, context.CancellationToken);
        return new LeaseGrantResponse
        {
            Header = headers.At(result),
            ID = result.Id,
            TTL = result.TtlSeconds,
        };
    }

    /// <inheritdoc/>
    public override async Task<LeaseRevokeResponse> LeaseRevoke(LeaseRevokeRequest request, ServerCallContext context)
    {
        var result = await context.Store().ExecuteAsync(new LeaseRevokeCommand(request.ID), context.CancellationToken);
        return new LeaseRevokeResponse { Header = headers.At(result) };
    }

    /// <inheritdoc/>
    public override async Task<LeaseTimeToLiveResponse> LeaseTimeToLive(
        LeaseTimeToLiveRequest request,
        ServerCallContext context
    )
    {
        var (view, caller) = await context.Store().ReadAsync(ReadConsistency.Linearizable, context.CancellationToken);
        Authenticator.ThrowIfError(
            request.Keys ? view.CheckLease(caller, request.ID, Access.Read) : view.Auth.CheckUser(caller)
        );
        var reply = new LeaseTimeToLiveResponse { Header = headers.At(view), ID = request.ID };
        if (view.Lease(request.ID, store.LogTimeEstimate, request.Keys) is not { } lease)
        {
            reply.TTL = -1;
            return reply;
        }

        reply.TTL = lease.RemainingSeconds;
        reply.GrantedTTL = lease.GrantedTtlSeconds;
        if (request.Keys)
        {
            reply.Keys.AddRange(lease.Keys.Select(k => UnsafeByteOperations.UnsafeWrap(k)));
        }

        return reply;
    }

    /// <inheritdoc/>
    public override async Task<LeaseLeasesResponse> LeaseLeases(LeaseLeasesRequest request, ServerCallContext context)
    {
        var (view, caller) = await context.Store().ReadAsync(ReadConsistency.Serializable, context.CancellationToken);
        Authenticator.ThrowIfError(view.Auth.CheckUser(caller));
        if (view.Auth.Enabled && view.Auth.CheckAdmin(caller) != KvErrorCode.None)
        {
            // Listing a lease reveals information about its keys, so it requires read permission for them.
            foreach (var id in view.LeaseIds())
            {
                Authenticator.ThrowIfError(view.CheckLease(caller, id, Access.Read));
            }
        }

        var reply = new LeaseLeasesResponse { Header = headers.At(view) };
        reply.Leases.AddRange(view.LeaseIds().Select(id => new LeaseStatus { ID = id }));
        return reply;
    }

    /// <summary>
    /// Renews the requested leases in order. Requests that arrive while a command is in flight are batched into the
    /// next command. The stream ends when the client closes its side.
    /// </summary>
    public override async Task LeaseKeepAlive(
        IAsyncStreamReader<LeaseKeepAliveRequest> requestStream,
        IServerStreamWriter<LeaseKeepAliveResponse> responseStream,
        ServerCallContext context
    )
    {
        using var end = streams.Begin(context);
        var requested = Channel.CreateBounded<long>(
            new BoundedChannelOptions(KeepAliveBatch) { SingleReader = true, SingleWriter = true }
        );
        var reading = ReadIdsAsync(requestStream, requested.Writer, end.Token);
        try
        {
            while (await requested.Reader.WaitToReadAsync(end.Token))
            {
                var ids = ImmutableArray.CreateBuilder<long>();
                while (ids.Count < KeepAliveBatch && requested.Reader.TryRead(out var id))
                {
                    ids.Add(id);
                }

                var result = (LeaseKeepAliveResult)
                    await context.Store().ExecuteAsync(new LeaseKeepAliveCommand(ids.ToImmutable()), end.Token);
                var renewals = new RequestCounts { Requests = ids.Count };
                context.Store().Monitor.Record(context.Store().Client, nameof(LeaseKeepAlive), key: default, renewals);
                for (var i = 0; i < ids.Count; i++)
                {
                    if (result.TtlSeconds[i] == LeaseKeepAliveResult.Denied)
                    {
                        throw EtcdErrors.PermissionDenied;
                    }

                    var reply = new LeaseKeepAliveResponse
                    {
                        Header = headers.At(result),
                        ID = ids[i],
                        TTL = result.TtlSeconds[i],
                    };
                    await responseStream.WriteAsync(reply, end.Token);
                }
            }

            await reading;
        }
        finally
        {
            end.Cancel();
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private static async Task ReadIdsAsync(
        IAsyncStreamReader<LeaseKeepAliveRequest> requests,
        ChannelWriter<long> requested,
        CancellationToken cancellation
    )
    {
        try
        {
            while (await requests.MoveNext(cancellation))
            {
                await requested.WriteAsync(requests.Current.ID, cancellation);
            }
        }
        finally
        {
            requested.TryComplete();
        }
    }
}
