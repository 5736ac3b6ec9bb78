using System.Globalization;
using System.Text.Json;
using Grpc.Core;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;

namespace PaxosStore.Api.Etcd.Metrics;

/// <summary>
/// <c>/metrics</c>, with the names that etcd's dashboards and alerts use, and <c>/debug/vars</c>. Both leave out what has no meaning in this store.
/// </summary>
internal sealed class MetricsPage(
    IKvStore store, CallCounters<StatusCode> calls, StoreInstruments instruments, IOptions<EtcdApiOptions> options,
    IEnumerable<IApiMetrics> otherApis)
{
    internal async Task MetricsAsync(HttpContext http)
    {
        if (await EtcdHttp.RefusedAsync(http)) return;
        var text = new MetricsText();
        WriteStore(text);

        // A member that has not loaded its state yet has no values. Prometheus would take zeros for reset counters, and count everything again afterwards.
        if (store.HasState) WriteState(text);
        WriteDisk(text);
        WriteNetwork(text);
        WriteCalls(text);
        ProcessFigures.Write(text);
        http.Response.ContentType = MetricsText.ContentType;
        await http.Response.WriteAsync(text.ToString());
    }

    /// <summary>Writes the variables of Go programs that exist here. The command line may hold a password, so only its program is shown.</summary>
    internal static async Task VarsAsync(HttpContext http)
    {
        if (await EtcdHttp.RefusedAsync(http)) return;
        var memory = GC.GetGCMemoryInfo();
        http.Response.ContentType = "application/json; charset=utf-8";
        await http.Response.WriteAsync(JsonSerializer.Serialize(new
        {
            cmdline = new[] { Path.GetFileName(Environment.ProcessPath) },
            memstats = new { Alloc = GC.GetTotalMemory(false), TotalAlloc = GC.GetTotalAllocatedBytes(), Sys = memory.TotalCommittedBytes, NumGC = memory.Index },
        }));
    }

    private void WriteStore(MetricsText text)
    {
        var (status, version) = (store.Status, options.Value);
        var cluster = version.ClusterVersion[..version.ClusterVersion.LastIndexOf('.')];
        text.Gauge("etcd_cluster_version", "Version of etcd that clients of the cluster see.", 1, $"cluster_version=\"{cluster}\"");
        text.Gauge("etcd_server_version", "Version of etcd that clients of this server see.", 1, $"server_version=\"{version.ReportedVersion}\"");
        text.Gauge("etcd_server_id", "Identity of this member.", 1, string.Create(CultureInfo.InvariantCulture, $"server_id=\"{status.MemberId:x}\""));
        text.Gauge("etcd_server_has_leader", "Whether a leader is known.", status.LeaderId == 0 ? 0 : 1);
        text.Gauge("etcd_server_is_leader", "Whether this member leads.", status.LeaderId != 0 && status.LeaderId == status.MemberId ? 1 : 0);
        text.Gauge("etcd_server_is_learner", "Whether this member has no vote.", status.IsNonVoting ? 1 : 0);
        text.Counter("etcd_server_leader_changes_seen_total", "Changes of the leader that this member has seen.", instruments.LeaderChanges.Value);
        text.Gauge("etcd_server_proposals_pending", "Writes that wait on this member.", instruments.ProposalsPending.Value);
        text.Counter("etcd_server_proposals_failed_total", "Writes that could not be decided.", instruments.ProposalsFailed.Value);
    }

    private void WriteState(MetricsText text)
    {
        var (status, view) = (store.Status, store.View);
        var all = new KeyRange(new byte[1], ReadOnlyMemory<byte>.Empty);
        text.Gauge("etcd_server_proposals_committed_total", "Log entries known to be chosen.", status.ChosenSlot);
        text.Gauge("etcd_server_proposals_applied_total", "Log entries applied.", status.AppliedSlot);

        // Alerts divide the first by the quota. They compare the two to find space that only a defragmentation frees; here there is none.
        text.Gauge("etcd_mvcc_db_total_size_in_bytes", "Bytes of data, as the quota counts them.", status.StorageBytesInUse);
        text.Gauge("etcd_mvcc_db_total_size_in_use_in_bytes", "The same: the space of compacted data is free at once.", status.StorageBytesInUse);
        text.Gauge("etcd_debugging_mvcc_keys_total", "Keys.", view.Range(new RangeOp(all) { CountOnly = true }).Count);
        text.Gauge("etcd_debugging_mvcc_current_revision", "Revision of the store.", view.Revision);
        text.Gauge("etcd_debugging_mvcc_compact_revision", "Revision of the last compaction.", view.CompactRevision);

        var settings = view.Cluster.Settings;
        var quota = settings.QuotaBytes == 0 ? double.PositiveInfinity : settings.QuotaBytes;
        text.Gauge("etcd_server_quota_backend_bytes", "The cluster's quota in bytes; +Inf for none.", quota);
        text.Gauge("paxosstore_feature_level", "The cluster's feature level.", settings.FeatureLevel);
        foreach (var api in otherApis) api.Write(text);
    }

    private void WriteDisk(MetricsText text)
    {
        text.Gauge("paxosstore_storage_size_bytes", "Bytes that journal and snapshots take on disk.", store.Status.StorageBytes);
        text.Gauge("paxosstore_disk_full", "Whether a full disk keeps this member from applying writes.", store.Status.DiskProblem is null ? 0 : 1);

        // etcd writes to a log and later to a database. This store writes only to its journal.
        foreach (var name in (string[])["etcd_disk_wal_fsync_duration_seconds", "etcd_disk_backend_commit_duration_seconds"])
        {
            text.Head(name, "How long writes to the journal took until they were on disk.", "histogram");
            text.Samples(name, "", instruments.JournalWrites);
        }
    }

    private void WriteNetwork(MetricsText text)
    {
        text.Counter("etcd_network_client_grpc_received_bytes_total", "Bytes of messages from clients.", calls.Received);
        text.Counter("etcd_network_client_grpc_sent_bytes_total", "Bytes of messages to clients.", calls.Sent);
        text.Counter("etcd_network_peer_received_bytes_total", "Bytes of messages from the other members.", instruments.PeersReceived.Value);
        text.Counter("etcd_network_peer_sent_bytes_total", "Bytes of messages to the other members.", instruments.PeersSent.Value);
        WritePeers(text);
    }

    /// <summary>Writes the metrics of the current members. Alerts would otherwise go on for removed ones.</summary>
    private void WritePeers(MetricsText text)
    {
        var status = store.Status;
        var peers = status.Members.Where(m => m.Id != status.MemberId)
            .Select(m => (To: $"To=\"{m.Id:x}\"", Pair: $"Local=\"{status.MemberId:x}\",Remote=\"{m.Id:x}\"", Figures: instruments.Peer(m.Id))).ToList();
        text.Head("etcd_network_known_peers", "The other members.", "gauge");
        foreach (var peer in peers) text.Sample("etcd_network_known_peers", peer.Pair, 1);
        text.Head("etcd_network_active_peers", "Whether a member answered the last ping.", "gauge");
        foreach (var peer in peers) text.Sample("etcd_network_active_peers", peer.Pair, peer.Figures.Answers ? 1 : 0);
        text.Head("etcd_network_peer_sent_failures_total", "Pings that a member did not answer.", "counter");
        foreach (var peer in peers) text.Sample("etcd_network_peer_sent_failures_total", peer.To, peer.Figures.Silences);
        text.Head("etcd_network_peer_round_trip_time_seconds", "How long a message to a member and its answer took.", "histogram");
        foreach (var peer in peers) text.Samples("etcd_network_peer_round_trip_time_seconds", peer.To, peer.Figures.RoundTrips);
    }

    private void WriteCalls(MetricsText text)
    {
        MethodCalls<StatusCode>[] methods = [.. calls.Methods];
        text.Head("grpc_server_started_total", "Calls begun.", "counter");
        foreach (var method in methods) text.Sample("grpc_server_started_total", Labels(method), method.Started);
        text.Head("grpc_server_handled_total", "Calls ended, by outcome.", "counter");
        foreach (var method in methods)
        {
            foreach (var (code, count) in method.Ended) text.Sample("grpc_server_handled_total", $"grpc_code=\"{GoName(code)}\",{Labels(method)}", count);
        }

        text.Head("grpc_server_handling_seconds", "How long calls took.", "histogram");
        foreach (var method in methods)
        {
            if (method.Durations is { } durations) text.Samples("grpc_server_handling_seconds", Labels(method), durations);
        }
    }

    private static string Labels(MethodCalls<StatusCode> method)
    {
        var slash = method.Name.LastIndexOf('/');
        return $"grpc_method=\"{method.Name[(slash + 1)..]}\",grpc_service=\"{method.Name[1..slash]}\",grpc_type=\"{method.Kind}\"";
    }

    private static string GoName(StatusCode code) => code == StatusCode.Cancelled ? "Canceled" : code.ToString();
}
