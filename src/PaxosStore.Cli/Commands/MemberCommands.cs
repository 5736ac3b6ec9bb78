using Etcdserverpb;
using PaxosStore.Node.Options;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that list and change the members.</summary>
internal static class MemberCommands
{
    internal static async Task<int> ListAsync(Session session)
    {
        using var member = await Member.ConnectToAnyAsync(session);
        var reply = await member.Cluster.MemberListAsync(
            new MemberListRequest { Linearizable = true },
            member.OptionsWithDeadline
        );
        var table = new Table("id", "name", "peer urls", "client urls", "votes", "started");
        foreach (var m in reply.Members)
        {
            table.Add(
                m.ID.ToString("x"),
                m.Name,
                string.Join(',', m.PeerURLs),
                string.Join(',', m.ClientURLs),
                !m.IsLearner,
                m.Name.Length > 0
            );
        }

        await session.Terminal.Output.WriteAsync(table.Render(session.Json));
        return Ctl.Success;
    }

    internal static async Task<int> AddAsync(Session session)
    {
        var url = GetPeerUrl(session, 0);
        var learner = session.Has("learner");
        using var member = await Member.ConnectToAnyAsync(session);
        var reply = await member.Cluster.MemberAddAsync(
            new MemberAddRequest { PeerURLs = { url }, IsLearner = learner },
            member.OptionsWithDeadline
        );
        var others = reply
            .Members.Where(m => m.ID != reply.Member.ID)
            .Select(m => $"{(m.Name.Length > 0 ? m.Name : "<NAME>")}={m.PeerURLs[0]}");
        var promotion = learner
            ? $"It stays non-voting until you run: paxosctl member promote {reply.Member.ID:x}"
            : "It is promoted to a voting member automatically once it has caught up; see 'paxosctl member list'.";
        await session.PrintAsync(
            $"""
            added member {reply.Member.ID:x} at {url}; it is not a voting member yet

            Start it with an empty data directory. Replace <NAME> with a unique name, and add
            --initial-cluster-token if the other members use it:

              PaxosStore.Server --name <NAME> --data-dir <DIR> --initial-cluster-state existing \
                --initial-advertise-peer-urls {url} --listen-client-urls http://<ADDRESS>:2379 \
                --initial-cluster {string.Join(',', others)},<NAME>={url}

            {promotion}
            """
        );
        return Ctl.Success;
    }

    internal static async Task<int> PromoteAsync(Session session)
    {
        var id = session.MemberId(0);
        using var member = await Member.ConnectToAnyAsync(session);
        await member.Cluster.MemberPromoteAsync(new MemberPromoteRequest { ID = id }, member.OptionsWithDeadline);
        await session.PrintAsync($"member {id:x} is now a voting member");
        return Ctl.Success;
    }

    internal static async Task<int> UpdateAsync(Session session)
    {
        var id = session.MemberId(0);
        var url = GetPeerUrl(session, 1);
        using var member = await Member.ConnectToAnyAsync(session);
        await member.Cluster.MemberUpdateAsync(
            new MemberUpdateRequest { ID = id, PeerURLs = { url } },
            member.OptionsWithDeadline
        );
        await session.PrintAsync($"member {id:x} now has the peer URL {url}");
        return Ctl.Success;
    }

    internal static async Task<int> RemoveAsync(Session session)
    {
        var id = session.MemberId(0);
        using var member = await Member.ConnectToAnyAsync(session);
        await member.Cluster.MemberRemoveAsync(new MemberRemoveRequest { ID = id }, member.OptionsWithDeadline);
        await session.PrintAsync($"removed member {id:x}; its data directory can be deleted");
        return Ctl.Success;
    }

    private static string GetPeerUrl(Session session, int index)
    {
        var text = session.Operand(index).TrimEnd('/');
        return OptionValue.ParseUrl(text) is not null
            ? text
            : throw session.Usage(
                $"PEER-URL: '{session.Operand(index)}' is invalid; expected an address such as "
                    + "http://10.0.0.4:2380 or https://10.0.0.4:2380"
            );
    }
}
