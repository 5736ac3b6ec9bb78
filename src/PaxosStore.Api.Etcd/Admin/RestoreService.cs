using Google.Protobuf;
using Grpc.Core;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using Paxosstorepb;
using StepKind = Paxosstorepb.RestoreStepRequest.StepOneofCase;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>Passes the steps of a restore or a migration to the log. See <c>restore.proto</c>.</summary>
internal sealed class RestoreService(IKvStore store, IStoreAdmin admin, RestoreMonitor monitor) : Restore.RestoreBase
{
    private const int PageBytes = 1 << 20;

    /// <inheritdoc/>
    public override async Task<RestoreStatus> Status(RestoreStatusRequest request, ServerCallContext context) =>
        Describe(await store.ReadAsync(ReadConsistency.Linearizable, context.CancellationToken));

    /// <inheritdoc/>
    public override Task<BackupReply> RequestBackup(BackupRequest request, ServerCallContext context)
    {
        admin.RequestBackup();
        return Task.FromResult(new BackupReply());
    }

    /// <inheritdoc/>
    public override Task<RestoreSummary> Summary(RestoreSummaryRequest request, ServerCallContext context)
    {
        // The local view is up to date: the check for the root role, which precedes this method, has made a
        // linearizable read.
        var view = store.View;
        return Task.FromResult(
            new RestoreSummary
            {
                Revision = view.Revision,
                Keys = view.CountKeys(KeySpace.User),
                CatalogRecords = view.CountKeys(KeySpace.Catalog),
                ZnodeRecords = view.CountKeys(KeySpace.Znodes),
                Leases = view.LeaseCount,
                Users = view.Auth.Users.Count,
                AuthEnabled = view.Auth.Enabled,
                MaxBytes = view.MaxRestore.Bytes,
                MaxMemoryBytes = view.MaxRestore.MemoryBytes,
                ConsulRoot = view.Auth.Apis.ConsulRoot,
                ClosesConsul = view.Auth.Apis.ClosesConsul,
                ClosesZookeeper = view.Auth.Apis.ClosesZooKeeper,
                AnonymousPermissions = ByteString.CopyFrom(PermissionSet.OfAnonymous(view.Auth).Encode()),
                HasRoot = RestoredAccess.Of(view.Auth).HasRoot,
                ClusterId = store.Status.ClusterId,
                FeatureLevel = view.Cluster.Settings.FeatureLevel,
            }
        );
    }

    /// <inheritdoc/>
    public override async Task<HeldReply> Held(HeldRequest request, ServerCallContext context)
    {
        var seen = await context.Store().ReadAsync(ReadConsistency.Linearizable, context.CancellationToken);
        await context.Store().Account.Clock.TakeSlowTurnAsync(context.CancellationToken);
        var reply = new HeldReply { LogTimeTicks = store.LogTimeEstimate.Ticks };
        var bytes = 0;
        foreach (var held in HeldKey.List(seen.View, request.After?.ToHeldKey()).TakeWhile(_ => bytes < PageBytes))
        {
            reply.Keys.Add(held.ToWire());
            bytes += reply.Keys[^1].CalculateSize();
        }

        return reply;
    }

    /// <inheritdoc/>
    public override async Task<RestoreStatus> Step(RestoreStepRequest request, ServerCallContext context)
    {
        if (request.StepCase is StepKind.Commit or StepKind.Retire)
        {
            await context.Call().Features.GetRequiredFeature<RestoreMonitor.Connection>().SpareAsync(ExecuteAsync);
        }
        else
        {
            await ExecuteAsync();
        }

        monitor.Check();
        return Describe(store.View);

        ValueTask<KvResult> ExecuteAsync() =>
            context.Store().ExecuteAsync(ToCommand(request), context.CancellationToken);
    }

    private static KvCommand ToCommand(RestoreStepRequest request) =>
        request.StepCase switch
        {
            StepKind.Begin => new RestoreBeginCommand(
                new RestoreOffer(
                    request.RestoreId,
                    request.Begin.Length,
                    request.Begin.StateBytes,
                    request.Begin.IsMigration,
                    request.Begin.MayOpenAccess
                )
                {
                    LargeBytes = request.Begin.LargeBytes,
                }
            ),
            StepKind.Piece when request.Piece.Data.Length <= RestorePieceCommand.MaxBytes => new RestorePieceCommand(
                request.RestoreId,
                request.Piece.Offset,
                request.Piece.Data.Memory
            ),
            StepKind.Commit => new RestoreCommitCommand(
                request.RestoreId,
                request.Commit.TakesUsers,
                request.Commit.IsOwnBackup
            ),
            StepKind.Cancel => new RestoreCancelCommand(request.RestoreId),
            StepKind.Suspend => new SuspendCommand(),
            StepKind.Retire => new SuspendCommand(Retires: true),
            StepKind.Switch => new SwitchCommand(request.RestoreId),
            StepKind.None => throw new RpcException(
                new Status(StatusCode.InvalidArgument, "the step is unknown: use the paxosctl of the members' version")
            ),
            _ => throw new KvException(KvErrorCode.RestoreInvalid),
        };

    private static RestoreStatus Describe(KvView view) =>
        new() { RestoreId = view.Cluster.RestoreId, Migration = (RestoreStatus.Types.Phase)view.Cluster.Migration };
}
