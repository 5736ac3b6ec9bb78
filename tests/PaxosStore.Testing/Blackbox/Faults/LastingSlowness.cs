using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Faults;

/// <summary>
/// Checks progress while a plan's slow disks and links last. It runs after the other faults, which excuse a stall.
/// </summary>
internal static class LastingSlowness
{
    /// <summary>
    /// Makes all members as slow as the plan's slowest, kills the leader and waits for a write. Returns what failed, or
    /// null.
    /// </summary>
    public static async Task<string?> FindStallAsync(FaultContext context, RunPlan plan, TimeSpan limit)
    {
        var flush = FaultTools.Strace ? GetLongest(plan, "slow-disk") : TimeSpan.Zero;
        var delay = GetLongest(plan, "delay");
        if (flush + delay == TimeSpan.Zero)
        {
            return null;
        }

        var cluster = context.Cluster;
        var from = HistoryRecorder.Now;
        var what = $"flushes of {flush.TotalMilliseconds} ms, delay {delay.TotalMilliseconds} ms";
        var leader = cluster.Members[await cluster.LeaderAsync(limit)];
        MemberProcess[] killed = cluster.Members.Length >= 3 && context.TryReserve(leader) ? [leader] : [];
        MemberProcess[] survivors = [.. cluster.Members.Except(killed)];
        bool hasWritten;
        using (context.Network.Impose(new LinkRule { Delay = delay }, _ => true, _ => true))
        await using (await SlowDisks.StartAsync(flush > TimeSpan.Zero ? survivors : [], flush))
        {
            Array.ForEach(killed, member => member.Kill());
            using var client = cluster.Connect(survivors[0]);
            hasWritten = await Poll.TryUntilAsync(() => TryWriteAsync(client, limit), limit);
        }

        context.Release(killed);
        context.Counts.Add("progress checked while slow", 1);
        context.Mark(what, "all", from);
        return hasWritten ? null : $"no write for {limit.TotalSeconds} s with {what}";
    }

    private static TimeSpan GetLongest(RunPlan plan, string kind) =>
        TimeSpan.FromMilliseconds(plan.Faults.Where(f => f.Kind == kind).Select(f => f.Amount).DefaultIfEmpty().Max());

    /// <summary>Deletes a key that does not exist. That needs a slot, but leaves the history unchanged.</summary>
    private static async Task<bool> TryWriteAsync(MemberClient client, TimeSpan limit)
    {
        try
        {
            var request = new DeleteRangeRequest { Key = ByteString.CopyFromUtf8("never written") };
            await client.Kv.DeleteRangeAsync(request, deadline: MemberClient.Within(limit));
            return true;
        }
        catch (RpcException e) when (e.StatusCode is StatusCode.Unavailable or StatusCode.DeadlineExceeded)
        {
            return false;
        }
    }
}
