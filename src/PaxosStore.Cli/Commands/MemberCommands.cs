using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client.Administration;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that list and change the members.</summary>
internal static class MemberCommands
{
    internal static readonly Argument<string> Member = Symbols.Operand(
        "MEMBER",
        "The member's name or hexadecimal ID."
    );

    internal static readonly Option<bool> Replica = Symbols.Switch(
        "--replica",
        "Make the new member a read replica, which serves all requests and never votes."
    );

    private static readonly Argument<string?> PeerUrl = Symbols.PeerUrl(
        "The URL at which other members reach the member.",
        ArgumentArity.ExactlyOne
    );
    private static readonly Option<bool> Learner = Symbols.Switch(
        "--learner",
        "Keep the new member non-voting until 'member promote'."
    );
    private static readonly Option<string> Name = Symbols.Text("--name", "NAME", "The name for the start command.");

    internal static Command Create() =>
        CtlCommand.Group(
            "member",
            "List, add, replace and remove members.",
            CtlCommand.Online("list", "List the members.", ListAsync, []),
            CtlCommand.Online(
                "add",
                "Add a member and print the command that starts it.",
                AddAsync,
                [PeerUrl, Learner, Replica, Name, .. StartCommand.Options],
                "Add the member first, then start it. It is promoted to a voting member automatically once it has "
                    + "caught up; with --learner it waits for 'member promote', and with --replica it never votes. To "
                    + "replace a running member, add the new one first."
            ),
            ReplaceCommand.Create(),
            CtlCommand.Online("promote", "Promote a non-voting member to a voting member.", PromoteAsync, [Member]),
            CtlCommand.Online("update", "Change the peer URL of a member.", UpdateAsync, [Member, PeerUrl]),
            CtlCommand.Online(
                "remove",
                "Remove a member; its node shuts down automatically.",
                RemoveAsync,
                [Member],
                "Fails if too few running voting members would remain. The removed node's data directory cannot be "
                    + "reused."
            )
        );

    private static async Task<int> ListAsync(Session session)
    {
        var directory = await MemberDirectory.ReadAsync(session);
        var rows = directory
            .Members.Select(member => new MemberRow(
                $"{member.Id:x}",
                member.Name,
                member.PeerUrls,
                member.ClientUrls,
                Votes: member.IsVoting,
                Replica: member.IsReplica,
                Started: member.Name.Length > 0
            ))
            .ToArray();
        session.Output.Table(
            rows,
            new("id", row => row.Id),
            new("name", row => row.Name),
            new("peer urls", row => string.Join(',', row.PeerUrls)),
            new("client urls", row => string.Join(',', row.ClientUrls)),
            new("votes", row => row.Replica ? "replica" : row.Votes),
            new("started", row => row.Started) { IsDetail = true }
        );
        return Ctl.Success;
    }

    private static async Task<int> AddAsync(Session session)
    {
        if (session.Get(Learner) && session.Get(Replica))
        {
            throw new CtlException("a learner is promoted later and a replica never: use --learner or --replica");
        }

        var url = session.Get(PeerUrl)!;
        var name = session.Get(Name);
        var directory = await MemberDirectory.ReadAsync(session);
        if (directory.Members.Any(member => member.Name == name))
        {
            throw new CtlException($"a member is already named {name}: choose another name, or use 'member replace'");
        }

        var added = session.Get(Replica)
            ? await session.Client.Members.AddReplicaAsync(url, session.Cancellation)
            : await session.Client.Members.AddAsync(url, isVoting: !session.Get(Learner), session.Cancellation);
        var start = new StartCommand(session, name, added, directory.Members, clientUrls: []);
        var promotion = session.Get(Learner)
            ? $"It stays non-voting until you run: paxosctl member promote {name ?? $"{added.Id:x}"}"
            : start.NextStep;
        session.Output.Result(
            $"added member {added.Id:x} at {url}; {start.Role}\n\n{start.Instructions}\n\n{promotion}",
            new JsonObject
            {
                ["id"] = $"{added.Id:x}",
                ["peer_url"] = url,
                ["start_command"] = new JsonArray([.. start.Words]),
            }
        );
        return Ctl.Success;
    }

    private static Task<int> PromoteAsync(Session session) =>
        ChangeAsync(
            session,
            (members, id) => members.PromoteAsync(id, session.Cancellation),
            name => $"member {name} is now a voting member"
        );

    private static Task<int> UpdateAsync(Session session) =>
        ChangeAsync(
            session,
            (members, id) => members.UpdateAsync(id, session.Get(PeerUrl)!, session.Cancellation),
            name => $"member {name} now has the peer URL {session.Get(PeerUrl)}"
        );

    private static Task<int> RemoveAsync(Session session) =>
        ChangeAsync(
            session,
            (members, id) => members.RemoveAsync(id, session.Cancellation),
            name => $"removed member {name}; its data directory can be deleted"
        );

    private static async Task<int> ChangeAsync(
        Session session,
        Func<MemberClient, ulong, Task> change,
        Func<string, string> describe
    )
    {
        var directory = await MemberDirectory.ReadAsync(session);
        var id = directory.Resolve(session.Get(Member));
        await change(session.Client.Members, id);
        var name = directory.GetName(id);
        session.Output.Result(describe(name), new JsonObject { ["id"] = $"{id:x}", ["name"] = name });
        return Ctl.Success;
    }

    internal sealed record MemberRow(
        string Id,
        string Name,
        IReadOnlyList<string> PeerUrls,
        IReadOnlyList<string> ClientUrls,
        bool Votes,
        bool Replica,
        bool Started
    );
}
