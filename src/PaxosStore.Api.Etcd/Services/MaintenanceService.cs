using System.Buffers.Binary;
using System.Globalization;
using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.Options;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Services;

/// <summary>
/// Implements etcd's Maintenance service. Unless stated otherwise, methods use local state and need no quorum.
/// </summary>
internal sealed class MaintenanceService(
    IKvStore store,
    IStoreAdmin admin,
    ReplyHeaders headers,
    IOptions<EtcdApiOptions> options,
    StreamCancellation streams
) : Maintenance.MaintenanceBase
{
    /// <summary>The version of etcd's data format. etcd reports it since 3.6.</summary>
    private string StorageVersion => options.Value.IsAtLeast36 ? options.Value.ClusterVersion : "";

    // An empty store reports one page, because JSON omits zero values and scripts expect the field.
    private const long MinSize = 4096;

    /// <inheritdoc/>
    public override Task<StatusResponse> Status(StatusRequest request, ServerCallContext context)
    {
        var status = store.Status;
        var view = store.View;
        var size = Math.Max(status.StorageBytesInUse, MinSize);
        var reply = new StatusResponse
        {
            Header = headers.At(view.Revision, status.Term),
            Version = options.Value.ReportedVersion,

            // Tools compare DbSize with the quota, and defragment when DbSizeInUse is much smaller. Here that is never
            // necessary, so the two are equal.
            DbSize = size,
            DbSizeInUse = size,
            DbSizeQuota = view.Cluster.Settings.QuotaBytes is > 0 and var quota ? quota : -1,
            Leader = status.LeaderId,
            RaftIndex = (ulong)status.ChosenSlot,
            RaftTerm = status.Term,
            RaftAppliedIndex = (ulong)status.AppliedSlot,
            IsLearner = status.IsNonVoting,
            IsReplica = status.IsReplica,
            StorageVersion = StorageVersion,
        };
        if (status.LeaderId == 0)
        {
            reply.Errors.Add(EtcdErrors.StatusNoLeader);
        }

        if (store.Outage.Describe() is { } outage)
        {
            reply.Errors.Add($"this member is {outage}");
        }

        if (status.DiskProblem is { } problem)
        {
            reply.Errors.Add(problem);
        }

        if (view.Cluster.IsSuspended)
        {
            reply.Errors.Add(EtcdErrors.StatusSuspended);
        }

        reply.Errors.AddRange(view.Alarms.Select(Text));
        return Task.FromResult(reply);
    }

    /// <summary>
    /// Lists alarms with a linearizable read, or raises or disarms an alarm through the log. As in etcd, the list can
    /// be filtered by alarm type but not by member.
    /// </summary>
    public override async Task<AlarmResponse> Alarm(AlarmRequest request, ServerCallContext context)
    {
        if (request.Alarm is < AlarmType.None or > AlarmType.Corrupt)
        {
            throw EtcdErrors.UnknownAlarm;
        }

        var kind = (AlarmKind)request.Alarm;
        if (request.Action == AlarmRequest.Types.AlarmAction.Get)
        {
            var (view, caller) = await context
                .Store()
                .ReadAsync(ReadConsistency.Linearizable, context.CancellationToken);
            Authenticator.ThrowIfError(view.Auth.CheckUser(caller));
            return Reply(headers.At(view), view.Alarms.Where(a => kind == AlarmKind.None || a.Kind == kind));
        }

        var raise = request.Action == AlarmRequest.Types.AlarmAction.Activate;
        if (!raise && request.Action != AlarmRequest.Types.AlarmAction.Deactivate)
        {
            throw EtcdErrors.UnknownAlarm;
        }

        if (raise && kind == AlarmKind.None)
        {
            throw EtcdErrors.UnknownAlarm;
        }

        var result = (AlarmResult)
            await context
                .Store()
                .ExecuteAsync(new AlarmCommand(raise, request.MemberID, kind), context.CancellationToken);
        return Reply(headers.At(result), result.Changed);
    }

    /// <summary>Returns free space to the file system. As in etcd, the reply has no header.</summary>
    public override async Task<DefragmentResponse> Defragment(DefragmentRequest request, ServerCallContext context)
    {
        await admin.DefragmentAsync(context.CancellationToken);
        return new DefragmentResponse();
    }

    /// <summary>
    /// Returns a hash of the whole replicated state. It is equal on members that have applied the same slots.
    /// </summary>
    public override async Task<HashResponse> Hash(HashRequest request, ServerCallContext context)
    {
        var (view, digest) = await ScanLatestViewAsync(context, view => view.ComputeDigest());
        return new HashResponse { Header = headers.At(view), Hash = BinaryPrimitives.ReadUInt32LittleEndian(digest) };
    }

    /// <summary>
    /// Returns a hash of the keys and their history. It is equal on members with the same hash revision and compact
    /// revision.
    /// </summary>
    public override async Task<HashKVResponse> HashKV(HashKVRequest request, ServerCallContext context)
    {
        var (view, hash) = await ScanLatestViewAsync(context, view => view.HashKv(request.Revision));
        return new HashKVResponse
        {
            Header = headers.At(view),
            Hash = hash.Hash,
            CompactRevision = hash.CompactRevision,
            HashRevision = hash.HashRevision,
        };
    }

    /// <summary>Streams a backup of this member's state.</summary>
    public override async Task Snapshot(
        SnapshotRequest request,
        IServerStreamWriter<SnapshotResponse> responseStream,
        ServerCallContext context
    )
    {
        using var end = streams.Begin(context, StreamNeed.Process);
        await context.Store().Account.Clock.TakeSlowTurnAsync(end.Token);

        // Opening a backup scans all keys, and the headers show the client that this member is at work. A client of
        // JSON learns a refusal from the status, so its headers must wait.
        if (!context.Call().IsJson)
        {
            await context.WriteResponseHeadersAsync([]);
        }

        try
        {
            await admin.WaitForBackupMemoryAsync(end.Token);
            using var backup = admin.OpenBackup();
            context.Store().RecordBackup();
            var clock = context.Store().Account.Clock;
            await SnapshotStream.SendAsync(backup, StorageVersion, responseStream, clock, end.Token);
        }
        catch (BackupCancelledException e)
        {
            throw new RpcException(new Status(StatusCode.Aborted, e.Message));
        }
    }

    /// <summary>
    /// Transfers leadership. Only the leader serves this request. As in etcd, the reply has no header.
    /// </summary>
    public override async Task<MoveLeaderResponse> MoveLeader(MoveLeaderRequest request, ServerCallContext context)
    {
        await admin.MoveLeaderAsync(request.TargetID, context.CancellationToken);
        return new MoveLeaderResponse();
    }

    /// <summary>Rejects every target version, because no older version can read this store's data.</summary>
    public override Task<DowngradeResponse> Downgrade(DowngradeRequest request, ServerCallContext context)
    {
        if (request.Action == DowngradeRequest.Types.DowngradeAction.Cancel)
        {
            throw EtcdErrors.NoDowngrade;
        }

        throw Version.TryParse(request.Version, out _)
            ? EtcdErrors.DowngradeVersion
            : EtcdErrors.DowngradeVersionFormat;
    }

    /// <summary>Scans the latest view, and retries with a newer view if a compaction interrupts the scan.</summary>
    private async Task<(KvView View, T Result)> ScanLatestViewAsync<T>(ServerCallContext context, Func<KvView, T> scan)
    {
        var account = context.Store().Account;
        await account.Clock.TakeSlowTurnAsync(context.CancellationToken);
        while (true)
        {
            var view = account.Meter(store.View);
            account.Charge(allocatedBytes: 0, view.Used.Bytes);
            try
            {
                return (view, scan(view));
            }
            catch (KvException e)
                when (e.Code == KvErrorCode.Compacted && store.View.CompactRevision > view.CompactRevision)
            {
                // Retry. The request fails if the newer view also lacks the revision.
            }
        }
    }

    private static AlarmResponse Reply(ResponseHeader header, IEnumerable<AlarmInfo> alarms)
    {
        var reply = new AlarmResponse { Header = header };
        reply.Alarms.AddRange(alarms.Select(a => new AlarmMember { MemberID = a.MemberId, Alarm = (AlarmType)a.Kind }));
        return reply;
    }

    // Formats the alarm as Go does, including the trailing space.
    private static string Text(AlarmInfo alarm)
    {
        var member =
            alarm.MemberId == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $"memberID:{alarm.MemberId} ");
        return $"{member}alarm:{(alarm.Kind == AlarmKind.NoSpace ? "NOSPACE" : "CORRUPT")} ";
    }
}
