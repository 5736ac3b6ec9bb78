using System.CommandLine;
using System.Diagnostics;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client.Administration;

namespace PaxosStore.Cli.Commands;

/// <summary>
/// Replaces a member that lost its disk. Each step follows from the member list, so a second run continues the first.
/// </summary>
internal static class ReplaceCommand
{
    // Members give up on a ping after five seconds, so a member that just stopped still counts as reachable.
    private static readonly TimeSpan MaxPingDelay = TimeSpan.FromSeconds(15);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);

    private static readonly Argument<string?> PeerUrl = Symbols.PeerUrl(
        "The peer URL of the new member (default: that of the old one).",
        ArgumentArity.ZeroOrOne
    );

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "replace",
            "Replace a member that lost its disk.",
            RunAsync,
            [MemberCommands.Member, PeerUrl, MemberCommands.Replica],
            "A member replaces itself unless --auto-join is off. This command removes the old member and adds a new "
                + "one under the same name. It refuses a member that is running, and needs a majority. It is safe to "
                + "run again: a second run only does the steps that are missing. A read replica stays one; --replica "
                + "is needed only to continue an interrupted run."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var directory = await MemberList.ReadAsync(context);
        var old = directory.Find(context.Get(MemberCommands.Member));
        if (old is { Name: "" })
        {
            throw new CtlException(
                $"member {old.Id:x} has never started, so it has no data to lose: start it, or use 'member remove'"
            );
        }

        if (old is { IsReplica: false } && context.Get(MemberCommands.Replica))
        {
            throw new CtlException($"{old.Name} is not a read replica: use 'member remove' and 'member add --replica'");
        }

        var isReplica = old?.IsReplica ?? context.Get(MemberCommands.Replica);
        var name = old?.Name ?? context.Get(MemberCommands.Member);
        var peerUrl = context.Get(PeerUrl) ?? old?.PeerUrls[0] ?? FindPendingUrl(directory, name);
        var others = directory.Members.Where(member => member != old).ToArray();
        var added = Array.Find(others, member => member.PeerUrls.Any(url => new Uri(url) == new Uri(peerUrl)));
        if (added is { Name.Length: > 0 })
        {
            throw new CtlException($"{peerUrl} belongs to the member {added.Name}: specify another PEER-URL");
        }

        var steps = new List<string>();
        if (old is not null)
        {
            await RequireDownAsync(context, old);
            string[] kind = isReplica ? [MemberCommands.Replica.Name] : [];
            string[] again = [Format.Quote(name), peerUrl, .. kind];
            context.Output.Warn($"If this is interrupted, run: paxosctl member replace {string.Join(' ', again)}");

            // An interrupt must not fall between the two changes, because the removal forgets the peer URL.
            context.Cancellation.ThrowIfCancellationRequested();
            await context.Client.Members.RemoveAsync(old.Id, CancellationToken.None);
            steps.Add($"removed the old member {name} ({old.Id:x})");
        }

        var verb = added is null ? "added" : "found";
        added ??= isReplica
            ? await context.Client.Members.AddReplicaAsync(peerUrl, CancellationToken.None)
            : await context.Client.Members.AddAsync(peerUrl, isVoting: true, CancellationToken.None);

        steps.Add($"{verb} the new member {added.Id:x} at {peerUrl}; {MemberCommands.DescribeRole(added)}");
        context.Output.Result(
            $"""
            {string.Join('\n', steps)}

            Start {name} with an empty data directory, and with that peer URL in its configuration. The configuration
            must also name a running member, in 'initial-cluster' or in 'join'.

            {MemberCommands.DescribePromotion(added)}
            """,
            new JsonObject
            {
                ["name"] = name,
                ["removed_id"] = old?.Id.ToString("x"),
                ["id"] = $"{added.Id:x}",
                ["peer_url"] = peerUrl,
            }
        );
        return Ctl.Success;
    }

    /// <summary>Returns the URL of the member that an earlier run added. It has no name until it starts.</summary>
    private static string FindPendingUrl(MemberList directory, string name) =>
        directory.Members.Where(member => member.Name.Length == 0).ToArray() is [var pending]
            ? pending.PeerUrls[0]
            : throw new CtlException(
                $"{directory.DescribeUnknown(name)}. If an interrupted run removed it, add its peer URL: "
                    + $"paxosctl member replace {Format.Quote(name)} PEER-URL"
            );

    private static async Task RequireDownAsync(CommandContext context, ClusterMember member)
    {
        var serves =
            MemberList.GetEndpoint(member) is { } endpoint
            && (await MemberProbe.SendAsync(context, endpoint)).Status is { LeaderId: not 0 } status
            && status.MemberId == member.Id;
        if (serves || await AnswersPeersAsync(context, member))
        {
            throw new CtlException(
                $"{member.Name} is running, so nothing was changed: stop it first if you want to replace it"
            );
        }
    }

    // A firewall can hide a running member from paxosctl, but not from the other members.
    private static async Task<bool> AnswersPeersAsync(CommandContext context, ClusterMember member)
    {
        var witness = await MemberProbe.FindServingAsync(context);
        if (witness.Status!.MemberId == member.Id)
        {
            return true;
        }

        for (var waited = Stopwatch.StartNew(); waited.Elapsed < MaxPingDelay; )
        {
            var (seen, failure) = await HealthAnswer
                .ReadAsync(witness.Client, withNames: false, context.Cancellation)
                .TryAsync();
            if (failure is not null)
            {
                context.Output.Warn(
                    $"warning: can't ask the other members whether they reach {member.Name}: {failure.Reason}"
                );
            }

            if (seen?.Members.Any(other => other.Id == member.Id && !other.IsUnreachable) != true)
            {
                return false;
            }

            await Task.Delay(PollInterval, context.Cancellation);
        }

        return true;
    }
}
