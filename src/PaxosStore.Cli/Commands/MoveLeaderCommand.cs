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

    private static async Task<int> RunAsync(Session session)
    {
        var probe = await MemberProbe.FindServingAsync(session);
        var leader = probe.Status!.LeaderId;
        if (leader == 0)
        {
            throw new CtlException(
                $"{probe.Endpoint.Authority} has no leader: a majority of the members must be running and connected"
            );
        }

        var directory = await MemberDirectory.ReadAsync(session);
        var target = directory.Resolve(session.Get(MemberCommands.Member));
        var from = directory.GetName(leader);
        var to = directory.GetName(target);
        var result = new JsonObject { ["from"] = from, ["to"] = to };
        if (leader == target)
        {
            session.Output.Result($"{to} is already the leader", result);
            return Ctl.Success;
        }

        var client = leader == probe.Status.MemberId ? probe.Client : Connect(session, directory, leader);
        await client.Maintenance.MoveLeaderAsync(target, session.Cancellation);
        session.Output.Result($"leadership moved from {from} to {to}", result);
        return Ctl.Success;
    }

    private static PaxosStoreClient Connect(Session session, MemberDirectory directory, ulong leader) =>
        directory.Find(leader) is { } member && MemberDirectory.GetEndpoint(member) is { } endpoint
            ? session.Cluster.Connect(endpoint)
            : throw new CtlException(
                $"the leader {directory.GetName(leader)} has not published a client URL: specify "
                    + "its address with --endpoints"
            );
}
