using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Checkers;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>
/// Verifies the final state after the load stops: all leases expire, all watchers and members reach the same revision,
/// each member's state matches the log, and no member was found to be corrupt.
/// </summary>
internal sealed class FinalStateChecker(
    FaultContext context,
    LogRecorder logRecorder,
    RunRecording recording,
    Watchers watchers,
    List<string> findings
)
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(10);
    private static readonly ByteString FromFirstKey = ByteString.CopyFrom(0);

    /// <summary>
    /// Runs the checks and returns the log that the watchers recorded. If <paramref name="includeMemberLogs"/> is true,
    /// also returns each member's log since the start or the restore, which requires uncompacted history.
    /// </summary>
    public async Task<IReadOnlyList<(string Member, LogDump Log)>> RunAsync(bool includeMemberLogs)
    {
        var client = context.Cluster.Clients[0];
        if (!await WaitUntilAsync(() => HasNoLeaseOfClientsAsync(client)))
        {
            findings.Add($"lease: some leases still exist {Timeout.TotalSeconds} s after the load");
        }

        // Akka nodes still write after the load, such as when a shard moves. So all checks end at one revision.
        var revision = await client.ReadRevisionAsync(CallTimeout);
        logRecorder.EndAt(revision);
        if (!await watchers.WaitForRevisionAsync(revision, Timeout))
        {
            findings.Add(
                $"watch: not every watcher received all events up to revision {revision} within "
                    + $"{Timeout.TotalSeconds} s"
            );
        }

        if (logRecorder.Contiguous < revision)
        {
            findings.Add(
                $"watch: the recorded log ends at revision {logRecorder.Contiguous}, the store is at {revision}"
            );
        }

        findings.AddRange(logRecorder.Conflicts.Select(c => $"watch: {c}"));
        if (!await WaitUntilAsync(recording.TryReadKeptAsync))
        {
            findings.Add("restore: no member serves the revision of the restore");
        }

        var restore = recording.FindRestore();
        await CompareMembersAsync(revision, restore);
        var alarms = await client.Maintenance.AlarmAsync(new(), deadline: MemberClient.Within(CallTimeout));
        findings.AddRange(
            from alarm in alarms.Alarms
            where alarm.Alarm == AlarmType.Corrupt
            select $"state: the alarm CORRUPT is raised for member {alarm.MemberID:x}"
        );

        await watchers.StopAsync();
        foreach (var subscription in watchers.Subscriptions)
        {
            subscription.EndAt(revision);
        }

        // The headers of replies may name later revisions.
        var log = logRecorder.Dump() with
        {
            LastRevision = await client.ReadRevisionAsync(CallTimeout),
            Restore = restore,
        };
        var first = restore?.Revision ?? logRecorder.First;
        var dumps = new List<(string, LogDump)> { ("the log recorder", log) };
        foreach (var member in includeMemberLogs ? context.Cluster.Clients : [])
        {
            dumps.Add((member.Name, await member.DumpAsync(Timeout, logRecorder.LastChange, first)));
        }

        return dumps;
    }

    /// <summary>The nodes of an Akka cluster keep their sessions for as long as they run.</summary>
    private static async Task<bool> HasNoLeaseOfClientsAsync(MemberClient client)
    {
        var sessions = new RangeRequest
        {
            Key = ByteString.CopyFromUtf8(AkkaNodes.KeyPrefix),
            RangeEnd = ByteString.CopyFromUtf8(AkkaNodes.KeyPrefix + '~'),
        };
        var keys = await client.Kv.RangeAsync(sessions, deadline: MemberClient.Within(CallTimeout));
        var list = await client.Lease.LeaseLeasesAsync(new(), deadline: MemberClient.Within(CallTimeout));
        return list.Leases.All(lease => keys.Kvs.Any(key => key.Lease == lease.ID));
    }

    private async Task CompareMembersAsync(long revision, Restore? restore)
    {
        var state = new Replay(logRecorder.Dump() with { Restore = restore }).State;
        var caughtUp = new List<MemberClient>();
        foreach (var member in context.Cluster.Clients)
        {
            if (!await WaitUntilAsync(async () => (await ReadStateAsync(member)).Header.Revision >= revision))
            {
                findings.Add($"liveness: {member.Name} is not at revision {revision} after {Timeout.TotalSeconds} s");
                continue;
            }

            caughtUp.Add(member);
            CompareState(member.Name, await ReadStateAsync(member, revision), state);
        }

        await CompareHashesAsync(caughtUp, revision);
    }

    /// <summary>
    /// Compares the members' hashes once all members have applied the last compaction, because a hash covers only the
    /// history above the compacted revision.
    /// </summary>
    private async Task CompareHashesAsync(List<MemberClient> members, long revision)
    {
        MemberHash[] hashes = [];
        if (
            !await WaitUntilAsync(async () =>
                MemberHash.AreComparable(hashes = await Task.WhenAll(members.Select(HashAsync)))
            )
        )
        {
            findings.Add(
                $"liveness: the members have different compact revisions after {Timeout.TotalSeconds} s: "
                    + $"{string.Join(", ", hashes)}"
            );
        }
        else if (hashes.Distinct().Count() > 1)
        {
            findings.Add($"state: the members' hashes at revision {revision} differ: {string.Join(", ", hashes)}");
        }

        async Task<MemberHash> HashAsync(MemberClient member)
        {
            var reply = await member.Maintenance.HashKVAsync(
                new HashKVRequest { Revision = revision },
                deadline: MemberClient.Within(CallTimeout)
            );
            return new MemberHash(reply.Hash, reply.CompactRevision);
        }
    }

    private void CompareState(string member, RangeResponse reply, IReadOnlyDictionary<string, SeenEvent> state)
    {
        var holds = reply.Kvs.ToDictionary(
            kv => kv.Key.ToStringUtf8(),
            kv => (kv.Value.ToStringUtf8(), kv.ModRevision, kv.CreateRevision, kv.Version)
        );
        var expected = state.ToDictionary(
            p => p.Key,
            p => (p.Value.Value!, p.Value.Revision, p.Value.CreateRevision, p.Value.Version)
        );
        var wrong = holds
            .Keys.Union(expected.Keys)
            .Where(k => holds.GetValueOrDefault(k) != expected.GetValueOrDefault(k))
            .ToArray();
        if (wrong.Length > 0)
        {
            findings.Add(
                $"state: {member} holds {holds.GetValueOrDefault(wrong[0])} at {wrong[0]}, the log says "
                    + $"{expected.GetValueOrDefault(wrong[0])} ({wrong.Length} keys differ)"
            );
        }
    }

    private static async Task<RangeResponse> ReadStateAsync(MemberClient member, long revision = 0) =>
        await member.Kv.RangeAsync(
            new RangeRequest
            {
                Key = FromFirstKey,
                RangeEnd = FromFirstKey,
                Revision = revision,
                Serializable = true,
            },
            deadline: MemberClient.Within(CallTimeout)
        );

    private static Task<bool> WaitUntilAsync(Func<Task<bool>> holds) =>
        Poll.TryUntilAsync(() => Poll.RetryAsync(holds, e => e is RpcException, Timeout), Timeout);
}

/// <summary>A member's hash of the keys' history above its compacted revision.</summary>
internal readonly record struct MemberHash(uint Hash, long CompactRevision)
{
    /// <summary>Returns whether the hashes cover histories that begin at the same revision.</summary>
    public static bool AreComparable(IEnumerable<MemberHash> hashes) =>
        hashes.Select(h => h.CompactRevision).Distinct().Count() <= 1;

    public override string ToString() => $"{Hash:x8} above {CompactRevision}";
}
