using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;

namespace PaxosStore.Cli.Commands;

/// <summary>Transfers leadership. Only the leader serves that request.</summary>
internal static class MoveLeaderCommand
{
    internal static CtlCommand Create() =>
        CtlCommand.Online("move-leader", "Transfer leadership to another member.", RunAsync, [MemberCommands.Member]);

    private static async Task<int> RunAsync(CommandContext context)
    {
        var probe = await MemberProbe.FindServingAsync(context);
        var leader = probe.Status!.LeaderId;
        if (leader == 0)
        {
            throw new CtlException(
                $"{probe.Endpoint.Authority} has no leader: a majority of the members must be running and connected"
            );
        }

        var directory = await MemberList.ReadAsync(context);
        var target = directory.Resolve(context.Get(MemberCommands.Member));
        var from = directory.GetName(leader);
        var to = directory.GetName(target);
        var result = new JsonObject { ["from"] = from, ["to"] = to };
        if (leader == target)
        {
            context.Output.Result($"{to} is already the leader", result);
            return Ctl.Success;
        }

        var client =
            leader == probe.Status.MemberId ? probe.Client : Connect(context, directory, leader, probe.Endpoint);
        await client.Maintenance.MoveLeaderAsync(target, context.Cancellation);
        context.Output.Result($"leadership moved from {from} to {to}", result);
        return Ctl.Success;
    }

    private static PaxosStoreClient Connect(CommandContext context, MemberList directory, ulong leader, Uri follower) =>
        (directory.Find(leader) is { } member ? MemberList.GetEndpoint(member) : null) switch
        {
            null => throw new CtlException(
                $"the leader {directory.GetName(leader)} has not published a client URL: specify "
                    + "its address with --endpoints"
            ),
            { IsLoopback: true } endpoint when endpoint == follower => throw new CtlException(
                $"the leader {directory.GetName(leader)} serves clients only on its own host: run the command there"
            ),
            var endpoint => context.Cluster.Connect(endpoint),
        };
}
