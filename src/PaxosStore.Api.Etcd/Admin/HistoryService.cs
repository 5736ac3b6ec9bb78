using System.Collections.Immutable;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Translation;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>
/// Serves the history with its authors, and reverts. See <c>history.proto</c>. An administrator passes all znode ACLs
/// here, because a backup and a restore give it the same power. Without users, see <see cref="ZnodeGuard"/>.
/// </summary>
internal sealed class HistoryService(
    IKvStore store,
    IOptions<EtcdApiOptions> options,
    ZnodeGuard znodes,
    TimeProvider time
) : History.HistoryBase
{
    private const int PageBytes = 512 << 10;

    // Pages of a compacted revision are larger, because each one scans the history files again.
    private const int PastPageBytes = 2 << 20;

    /// <inheritdoc/>
    public override async Task<ChangesReply> Changes(ChangesRequest request, ServerCallContext context)
    {
        var (view, reader) = await ReadAsync(context, demanded: null);
        var filter = new EntryFilter(Space: null, request.Prefix.Memory)
        {
            OnlyDeletes = request.OnlyDeletes,
            OmitsHeartbeats = request.OmitsHeartbeats,
        };
        var since = request.SinceUnixMs;
        var reply = new ChangesReply();
        foreach (var change in reader.Newest(filter, since).Concat(reader.Past(filter, since)))
        {
            reply.More = reply.Changes.Count >= request.Limit;
            if (reply.More)
            {
                break;
            }

            reply.Changes.Add(change.ToWire());
        }

        var isPast = !reply.More || reply.Changes.LastOrDefault()?.Revision <= view.CompactRevision;
        reply.Reach = isPast ? ToWire(reader.Reach) : null;
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<VersionsReply> Versions(VersionsRequest request, ServerCallContext context)
    {
        var filter = (request.Selection ?? throw EtcdErrors.EmptyKey).ToFilter();
        var (_, reader) = await ReadAsync(context, filter);
        var reply = new VersionsReply();
        var selected = new List<StampedEvent>();
        foreach (var version in reader.Versions(filter))
        {
            reply.More = selected.Count >= request.Limit;
            if (reply.More)
            {
                break;
            }

            selected.Add(version);
        }

        reply.Reach = reply.More ? null : ToWire(reader.Reach);
        var versions = await context.Store().Account.LoadAsync(selected, context.CancellationToken);
        reply.Versions.Add(versions.Select(ToWire));
        return reply;
    }

    /// <inheritdoc/>
    public override async Task<ListReply> List(ListRequest request, ServerCallContext context)
    {
        var filter = (request.Selection ?? throw EtcdErrors.EmptyKey).ToFilter();
        var (view, reader) = await ReadAsync(context, filter);
        var revision = request.AtCase switch
        {
            ListRequest.AtOneofCase.Revision => request.Revision,
            ListRequest.AtOneofCase.UnixMs => reader.RevisionAt(
                request.UnixMs,
                time.GetUtcNow().ToUnixTimeMilliseconds()
            ) ?? throw new RpcException(new Status(StatusCode.InvalidArgument, ChangeReader.AmbiguousTime)),
            _ => view.Revision,
        };
        var pageBytes = revision < view.CompactRevision ? PastPageBytes : PageBytes;
        var selected = reader.SelectPage(filter, revision, request.After.Memory, pageBytes);
        var entries = await context.Store().Account.LoadAsync(selected, context.CancellationToken);
        if (context.Store().IsBoundByAcls(view) && entries.Any(entry => HidesDigests(entry.Content.Acl)))
        {
            throw new KvException(KvErrorCode.ZnodesProtected);
        }

        return new ListReply
        {
            Revision = revision,
            Entries = { entries.Select(entry => entry.ToWire()) },
            LogTimeTicks = store.LogTimeEstimate.Ticks,
            ClusterId = store.Status.ClusterId,
        };
    }

    /// <inheritdoc/>
    public override async Task<RevertReply> Revert(RevertRequest request, ServerCallContext context)
    {
        if (request.Entries.Count > RevertCommand.MaxSteps)
        {
            throw EtcdErrors.TooManyOps;
        }

        if (request.Entries.Count == 0 || request.Entries.Any(entry => entry.Name.IsEmpty))
        {
            throw EtcdErrors.EmptyKey;
        }

        var isBound = request.Znodes && await DemandReadableAsync(request, context);
        var command = new RevertCommand(
            EntryWire.SpaceOf(request.Znodes),
            [.. request.Entries.Select(entry => entry.ToStep())]
        )
        {
            Ids = request.Znodes && !isBound ? [AclId.Super] : [],
        };
        if (command.Steps.Sum(step => step.Bytes) > options.Value.MaxRequestBytes)
        {
            throw EtcdErrors.RequestTooLarge;
        }

        var result = await context.Store().ExecuteAsync(command, context.CancellationToken);
        return new RevertReply { Revision = result.Revision };
    }

    /// <inheritdoc/>
    public override async Task<EraseReply> Erase(EraseRequest request, ServerCallContext context)
    {
        var result = await context.Store().ExecuteAsync(new EraseHistoryCommand(), context.CancellationToken);
        return new EraseReply { Revision = result.Revision };
    }

    /// <summary>ZooKeeper shows the hashes of passwords only to those who may change the ACL.</summary>
    private static bool HidesDigests(ImmutableArray<AclEntry> acl) =>
        acl.Any(entry => entry.Id.Scheme == "digest") && !PackedAcl.Of(acl).Allows([], ZnodeRights.Admin);

    /// <summary>
    /// Returns whether the ACLs bind the caller. It must then be able to read the znodes, because a revert to the
    /// present value needs no right, and would confirm a guess.
    /// </summary>
    private async ValueTask<bool> DemandReadableAsync(RevertRequest request, ServerCallContext context)
    {
        var (view, _) = await context.Store().ReadAsync(ReadConsistency.Linearizable, context.CancellationToken);
        if (!context.Store().IsBoundByAcls(view))
        {
            return false;
        }

        var tree = new ZnodeTree(view);
        return
            znodes.ProtectsAll
            || request.Entries.Any(entry =>
                tree.Find(entry.Name.ToStringUtf8())?.Acl.Allows([], ZnodeRights.Read) == false
            )
            ? throw new KvException(KvErrorCode.ZnodesProtected)
            : true;
    }

    private static WireVersion ToWire(StampedEvent version)
    {
        var type = version.Event.IsDelete ? Mvccpb.Event.Types.EventType.Delete : Mvccpb.Event.Types.EventType.Put;
        var wire = new Mvccpb.Event { Type = type, Kv = FromKv.ToWire(version.Event.Kv) };
        return new WireVersion { Event = wire, Stamp = version.Stamp.ToWire() };
    }

    private static WireReach ToWire(HistoryReach reach) =>
        new()
        {
            Start = reach.Start,
            Gaps = { reach.Gaps.Select(gap => new WireGap { After = gap.After, Through = gap.Through }) },
        };

    /// <param name="context">The call.</param>
    /// <param name="demanded">The entries, all of which the caller must be allowed to read; or null.</param>
    private async ValueTask<(KvView, ChangeReader)> ReadAsync(ServerCallContext context, EntryFilter? demanded)
    {
        var seen = await context.Store().ReadAsync(ReadConsistency.Linearizable, context.CancellationToken);
        var adminError = seen.View.Auth.CheckAdmin(seen.Caller);
        Authenticator.ThrowIfError(
            demanded switch
            {
                null => seen.View.Auth.CheckUser(seen.Caller),
                { Space: KeySpace.User } => seen.Check(demanded.Range),
                _ => adminError,
            }
        );

        // Reading the history files blocks this thread. Move to the queue for slow requests, which has its own threads,
        // so that the read does not hold up the thread pool.
        await context.Store().Account.Clock.TakeSlowTurnAsync(context.CancellationToken);
        var isBound = context.Store().IsBoundByAcls(seen.View);
        ImmutableArray<AclId>? ids =
            adminError != KvErrorCode.None || (isBound && znodes.ProtectsAll) ? null
            : isBound ? []
            : [AclId.Super];
        var reader = new ChangeReader(seen.View, seen.Caller, ids) { ListsAllOrNothing = isBound };
        return (seen.View, reader);
    }
}
