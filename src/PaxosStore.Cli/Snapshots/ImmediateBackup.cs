using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Restores;

namespace PaxosStore.Cli.Snapshots;

/// <summary>Makes a member take its scheduled backup now.</summary>
internal static class ImmediateBackup
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromSeconds(0.25);

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "take",
            "Take a scheduled backup now, and wait until it is in the bucket.",
            RunAsync,
            [],
            "The backup holds every write that was acknowledged before the command. Without a bucket, it stays in the "
                + "member's backup-dir. If a member fails, the command asks the next one."
        );

    /// <summary>Returns the backup's revision, and its folder in the bucket or its member's directory.</summary>
    /// <exception cref="CtlException">No member has a schedule, or all have failed.</exception>
    internal static async Task<(long Revision, string Location)> TakeAsync(CommandContext context)
    {
        var answers = await HealthAnswer.AskAllMembersAsync(context);
        var cluster = HealthAnswer.Diagnose(answers)
            ?? throw MemberProbe.CreateNoneAvailable(context, [.. answers.Select(answer => answer.Failure!)]);
        var needsUpload = cluster.Members.Any(member => member.Last?.Status.Bucket is not null);
        var candidates =
            from answer in answers
            where answer.Member is { IsNonVoting: false } or { IsReplica: true }
            let own = answer.Seen!.Own
            where own.ClusterId == cluster.Reference.Own.ClusterId
            where own.Backups is not null && (own.Bucket is not null || !needsUpload)
            orderby own.Id != cluster.LeaderId
            select answer;
        foreach (var candidate in candidates)
        {
            var (status, failure) = await RequestAsync(context, candidate).TryAsync();
            if (status is { Backups: { IsRequested: false } backups })
            {
                return status.Bucket is { Folder: { } folder } bucket
                    ? (bucket.Revision, folder)
                    : (backups.Revision, $"the backup-dir of {status.Name}");
            }

            var reason = failure is null ? GetError(status!) : Hints.Explain(failure, context.Cluster);
            context.Output.Warn($"{candidate.Seen!.Own.Name} has failed: {reason}");
        }

        throw new CtlException(
            candidates.Any()
                ? "no member has completed a backup: correct the cause above, or run 'paxosctl snapshot save FILE'"
                : "no member with a backup schedule answers: set --backup-dir, or run 'paxosctl snapshot save FILE'"
        );
    }

    private static async Task<int> RunAsync(CommandContext context)
    {
        var (revision, location) = await TakeAsync(context);
        context.Output.Result(
            $"a backup of revision {revision} is in {location}",
            new JsonObject { ["revision"] = revision, ["location"] = location }
        );
        return Ctl.Success;
    }

    private static string? GetError(MemberStatus status) => status.Backups?.Error ?? status.Bucket?.Error;

    /// <summary>Returns the member's status once its attempt has ended.</summary>
    private static async Task<MemberStatus> RequestAsync(CommandContext context, HealthAnswer member)
    {
        var client = context.Cluster.Connect(member.Endpoint);
        await new RestoreCalls(context, client).RequestBackupAsync();
        while (true)
        {
            var status = (await HealthAnswer.ReadAsync(client, withNames: true, context.Cancellation)).Own;

            // After a restart, or behind a load balancer, another process answers. It has no pending request, which the
            // check below would take for a finished backup.
            if (status.Incarnation != member.Seen!.Own.Incarnation)
            {
                throw new CtlException(
                    $"another process answers at {member.Endpoint.Authority} now: try again, with one member's address"
                );
            }

            if (status.Backups is not { IsRequested: true } || GetError(status) is not null)
            {
                return status;
            }

            await Task.Delay(PollInterval, context.Cancellation);
        }
    }
}
