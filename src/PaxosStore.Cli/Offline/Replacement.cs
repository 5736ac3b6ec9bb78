using System.CommandLine;
using PaxosStore.Cli.Parsing;
using PaxosStore.Formats.Etcd;
using PaxosStore.Node;
using PaxosStore.Node.Lifecycle.Fencing;

namespace PaxosStore.Cli.Offline;

/// <summary>What a recovery and a replacing restore have in common: both first ask the old members.</summary>
internal static class Replacement
{
    internal static readonly Option<bool> Force = Symbols.Switch(
        "--force",
        "Replace the old cluster although it has a leader or a majority. It is fenced, and its later writes are lost."
    );

    /// <summary>
    /// Refuses before any file has changed. The member asks again when it starts, which may be hours later.
    /// </summary>
    /// <param name="context">The command.</param>
    /// <param name="origin">The cluster to replace.</param>
    /// <param name="request">The replacement.</param>
    /// <param name="member">The settings of the new member.</param>
    /// <param name="advice">What the operator may have meant, as sentences without the last period.</param>
    /// <exception cref="CtlException">The old members object.</exception>
    internal static async Task AskOldMembersAsync(
        CommandContext context,
        BackupOrigin origin,
        RestoreRequest request,
        MemberSettings member,
        string advice
    )
    {
        OldMembers old;
        try
        {
            old = await OldMembers.AskAsync(origin, member.PeerTls, context.Cancellation);
        }
        catch (MemberStartupException e)
        {
            throw new CtlException($"{e.Message}; the command needs the member's certificate to ask the old members");
        }

        foreach (var (silent, reason) in old.Silent.Where(found => found.Member.PeerUrl != request.PeerUrl))
        {
            context.Output.Warn($"no answer from {silent}: {reason}");
        }

        if (old.FindObjection(request) is { } objection)
        {
            context.Output.Warn(
                request.IsForced
                    ? $"warning: {objection}; the new cluster will fence it"
                    : throw new CtlException(
                        $"{objection}, so nothing was changed. {advice}. To fence that cluster and lose its later "
                            + "writes, add --force"
                    )
            );
        }
    }
}
