using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Cli.Commands;

/// <summary>Strikes former members off the list of those that the cluster must fence.</summary>
internal static class ForgetCommand
{
    private static readonly Argument<string[]> Members = new("MEMBER")
    {
        Description = "The name or the peer URL of a former member, as 'paxosctl doctor' lists it.",
        Arity = ArgumentArity.OneOrMore,
    };

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "forget",
            "Stop calling members of an earlier generation that are gone for good.",
            RunAsync,
            [Members],
            "After a recovery or a replacing restore, the cluster calls each old member until that member is fenced. "
                + "Forget only a member that can't start again with its data: it could otherwise serve old data "
                + "beside this cluster."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        // This read makes sure that the member has caught up, so that its status has the current list.
        await MemberList.ReadAsync(context);
        var seen = await HealthAnswer.ReadAsync(context.Client, withNames: false, context.Cancellation);
        var former = seen.Own.State?.FormerMembers
            ?? throw new CtlException($"member {seen.Own.Name} has not caught up yet: try again");
        var forgotten = context.Get(Members)!.SelectMany(name => Find(former, name)).Distinct().ToList();
        foreach (var member in forgotten)
        {
            await context.Client.Members.RemoveAsync(member.Id, context.Cancellation);
        }

        context.Output.Result(
            $"the cluster no longer calls {string.Join(", ", forgotten)}",
            new JsonObject { ["forgotten"] = new JsonArray([.. forgotten.Select(m => (JsonNode)m.PeerUrl)]) }
        );
        return Ctl.Success;
    }

    /// <exception cref="CtlException">No former member has the name or the URL.</exception>
    private static List<FormerMember> Find(IReadOnlyList<FormerMember> former, string name)
    {
        var found = former.Where(member => member.Name == name || member.PeerUrl == name).ToList();
        var others = former.Count == 0 ? "none is left" : $"those left are {string.Join(", ", former)}";
        return found.Count > 0
            ? found
            : throw new CtlException(
                $"no former member is named {name}, so nothing was changed; {others}. 'paxosctl member remove' "
                    + "removes a member of this cluster"
            );
    }
}
