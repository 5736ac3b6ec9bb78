using System.Diagnostics.Metrics;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>Gauges of the member and its state, with the names that etcd's dashboards and alert rules use.</summary>
internal sealed class StoreMetrics(Meter meter, IKvStore store, EtcdApiOptions options)
{
    private static readonly RangeOp CountKeys = new(new KeyRange(new byte[1], ReadOnlyMemory<byte>.Empty))
    {
        CountOnly = true,
    };

    public void Register()
    {
        var clusterVersion = options.ClusterVersion[..options.ClusterVersion.LastIndexOf('.')];
        Info("etcd_cluster_version", "The etcd version that the cluster reports.", "cluster_version", () =>
            clusterVersion
        );
        Info("etcd_server_version", "The etcd version that this member reports.", "server_version", () =>
            options.ReportedVersion
        );
        Info("paxosstore_build_info", "The version of PaxosStore.", "version", () => MemberStatus.ProgramVersion);
        Info("etcd_server_id", "The id of this member.", "server_id", () => $"{store.Status.MemberId:x}");

        Flag("etcd_server_has_leader", "Whether a leader is known.", status => status.LeaderId != 0);
        Flag("etcd_server_is_leader", "Whether this member is the leader.", status =>
            status.LeaderId == status.MemberId
        );
        Flag("etcd_server_is_learner", "Whether this member is a non-voting member.", status => status.IsNonVoting);
        Flag(
            "paxosstore_lacks_vote",
            "Whether this member waits to join the cluster, or for its promotion to be done.",
            status => status.LacksVote
        );
        Flag("paxosstore_out_of_service", "Whether this member sends its clients to other members.", _ =>
            store.Outage != Outage.None
        );
        Flag("paxosstore_disk_full", "Whether a full disk stops writes, or those that add data.", status =>
            status is { DiskProblem: not null, IsDatabaseDown: false } or { RefusesData: true }
        );
        meter.Gauge("paxosstore_applied_slot", "The last slot applied, also without a quorum.", () =>
            store.Status.AppliedSlot
        );
        meter.Gauge("paxosstore_storage_size_bytes", "Size of journal, snapshots and value files.", () =>
            store.Status.StorageBytes
        );
        meter.Gauge("paxosstore_client_memory_bytes", "Memory of connections and backups.", () =>
            store.Memory.HeldBytes
        );
        meter.Gauge("paxosstore_client_memory_limit_bytes", "Memory that they may use.", () =>
            store.Memory.CapacityBytes
        );

        Peers("etcd_network_known_peers", "The other members.", _ => true);
        Peers("etcd_network_active_peers", "Whether a member answers pings.", member => !member.IsUnreachable);

        State("etcd_server_proposals_committed_total", "Log entries chosen.", _ => store.Status.ChosenSlot);
        State("etcd_server_proposals_applied_total", "Log entries applied.", view => view.AppliedSlot);
        State("etcd_debugging_mvcc_keys_total", "Number of keys.", view => view.Range(CountKeys).Count);
        State("etcd_debugging_mvcc_current_revision", "Revision of the store.", view => view.Revision);
        State("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.", view => view.CompactRevision);
        State("etcd_debugging_mvcc_db_compaction_last", "Unix time of the last compaction, or 0.", view =>
            view.Activity.CompactedAtUnixMs / 1e3
        );
        State("etcd_mvcc_put_total", "Keys written.", view => view.Activity.Puts);
        State("etcd_mvcc_delete_total", "Keys deleted.", view => view.Activity.Deletes);
        State("etcd_server_quota_backend_bytes", "The cluster's quota; +Inf for none.", Quota);
        State("paxosstore_key_memory_bytes", "Memory of the data without its large values.", view =>
            view.Charged.MemoryBytes
        );
        State("paxosstore_key_memory_limit_bytes", "Memory that the smallest voter has for it.", view =>
            view.Cluster.Settings.Limit.MemoryBytes
        );
        State("paxosstore_feature_level", "The cluster's feature level.", view => view.Cluster.Settings.FeatureLevel);

        Prefixes("paxosstore_prefix_used_bytes", "Size of the keys under a prefix with a quota.", usage => usage.Used);
        Prefixes("paxosstore_prefix_quota_bytes", "The quota of a prefix.", usage => usage.Quota.Limit);

        // Alerts compare these sizes to detect fragmentation. This store does not fragment, so they are equal.
        State("etcd_mvcc_db_total_size_in_bytes", "Size of the data.", _ => store.Status.StorageBytesInUse);
        State("etcd_mvcc_db_total_size_in_use_in_bytes", "Size of the data.", _ => store.Status.StorageBytesInUse);
    }

    private static double Quota(KvView view) =>
        view.Cluster.Settings.QuotaBytes == 0 ? double.PositiveInfinity : view.Cluster.Settings.QuotaBytes;

    private void Info(string name, string description, string label, Func<object?> value) =>
        meter.CreateObservableGauge(
            name,
            () => new Measurement<int>(1, KeyValuePair.Create(label, value())),
            description: description
        );

    private void Flag(string name, string description, Func<StoreStatus, bool> isSet) =>
        meter.Gauge(name, description, () => isSet(store.Status) ? 1 : 0);

    /// <summary>
    /// Adds a gauge that has no sample until the state is loaded, because zero would look like a counter reset.
    /// </summary>
    private void State(string name, string description, Func<KvView, double> observe) =>
        meter.Gauge(name, description, () => store.HasState ? observe(store.View) : null);

    /// <summary>
    /// A quota is known by its row in <c>paxosctl quota list</c>. Anybody may read the metrics, and only root may learn
    /// prefixes and users. A hash would not hide a name that is easy to guess.
    /// </summary>
    private void Prefixes(string name, string description, Func<PrefixUsage, Footprint> observe)
    {
        meter.CreateObservableGauge(name, Observe, description: description);

        IEnumerable<Measurement<long>> Observe()
        {
            var row = 0;
            foreach (var usage in store.HasState ? store.View.MeasureQuotas() : [])
            {
                row++;
                yield return Measure(row, "storage", observe(usage).Bytes);
                yield return Measure(row, "memory", observe(usage).MemoryBytes);
            }
        }

        static Measurement<long> Measure(int row, string resource, long bytes) =>
            new(bytes, new("quota", $"{row}"), new("resource", resource));
    }

    private void Peers(string name, string description, Func<Kv.MemberInfo, bool> isSet)
    {
        meter.CreateObservableGauge(name, Observe, description: description);

        IEnumerable<Measurement<int>> Observe()
        {
            var status = store.Status;
            foreach (var peer in status.Members.Where(member => member.Id != status.MemberId))
            {
                yield return new(
                    isSet(peer) ? 1 : 0,
                    new("Local", $"{status.MemberId:x}"),
                    new("Remote", $"{peer.Id:x}")
                );
            }
        }
    }
}
