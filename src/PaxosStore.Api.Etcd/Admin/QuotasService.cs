using Grpc.Core;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using Paxosstorepb;

namespace PaxosStore.Api.Etcd.Admin;

/// <summary>Shows and changes the quotas of prefixes. See <c>quotas.proto</c>.</summary>
internal sealed class QuotasService(IKvStore store) : Quotas.QuotasBase
{
    /// <inheritdoc/>
    public override async Task<QuotaList> List(QuotaListRequest request, ServerCallContext context) =>
        Describe(await store.ReadAsync(ReadConsistency.Linearizable, context.CancellationToken));

    /// <inheritdoc/>
    public override Task<QuotaList> Set(WireQuota request, ServerCallContext context)
    {
        var limit = new Footprint(request.LimitBytes, request.MemoryLimitBytes);
        var quota = new PrefixQuota(EntryWire.SpaceOf(request.Znodes), request.Prefix, request.Application, limit);
        return RunAsync(new QuotaSetCommand(quota), context);
    }

    /// <inheritdoc/>
    public override Task<QuotaList> Remove(QuotaRemoveRequest request, ServerCallContext context) =>
        RunAsync(new QuotaRemoveCommand(EntryWire.SpaceOf(request.Znodes), request.Prefix), context);

    private static QuotaList Describe(KvView view) =>
        new()
        {
            Usages = { view.MeasureQuotas().Select(ToWire) },
            StoreLimitBytes = view.Cluster.Settings.Limit.Bytes,
            StoreMemoryLimitBytes = view.Cluster.Settings.Limit.MemoryBytes,
            CompactsAutomatically = view.Cluster.Settings.Retention.IsAutomatic,
        };

    private static WireUsage ToWire(PrefixUsage usage) =>
        new()
        {
            Quota = new WireQuota
            {
                Prefix = usage.Quota.Prefix,
                Znodes = usage.Quota.Space == KeySpace.Znodes,
                Application = usage.Quota.Application,
                LimitBytes = usage.Quota.Limit.Bytes,
                MemoryLimitBytes = usage.Quota.Limit.MemoryBytes,
            },
            Bytes = usage.Used.Bytes,
            MemoryBytes = usage.Used.MemoryBytes,
        };

    private async Task<QuotaList> RunAsync(KvCommand command, ServerCallContext context)
    {
        await context.Store().ExecuteAsync(command, context.CancellationToken);
        return Describe(store.View);
    }
}
