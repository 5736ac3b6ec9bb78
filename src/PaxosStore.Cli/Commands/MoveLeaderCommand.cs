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
        var result = new { From = directory.GetName(leader), To = directory.GetName(target) };
        if (leader == target)
        {
            session.Output.Result($"{result.To} is already the leader", result);
            return Ctl.Success;
        }

        var client = leader == probe.Status.MemberId ? probe.Client : Connect(session, directory, leader);
        await client.Maintenance.MoveLeaderAsync(target, session.Cancellation);
        session.Output.Result($"leadership moved from {result.From} to {result.To}", result);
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
