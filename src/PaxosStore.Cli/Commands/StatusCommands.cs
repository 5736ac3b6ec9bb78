using Etcdserverpb;
using Grpc.Core;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that show the members and move the leader.</summary>
internal static class StatusCommands
{
    internal static async Task<int> StatusAsync(Session session)
    {
        var table = new Table(
            "endpoint",
            "id",
            "version",
            "role",
            "leader",
            "term",
            "revision",
            "chosen",
            "applied",
            "size",
            "in use",
            "quota",
            "errors"
        );
        var replies = await Task.WhenAll(session.Endpoints.Select(url => GetStatusAsync(url, session)));
        var allHealthy = true;
        foreach (var (url, status, failure) in replies)
        {
            if (status is null)
            {
                allHealthy = false;
                table.Add(url.Authority, "", "", "unreachable", "", "", "", "", "", "", "", "", failure);
                continue;
            }

            allHealthy &= status.Errors.Count == 0;
            var id = status.Header.MemberId;
            var role = status switch
            {
                { IsLearner: true } => "nonVoting",
                _ when status.Leader == id => "leader",
                _ => "voter",
            };
            table.Add(
                url.Authority,
                id.ToString("x"),
                status.Version,
                role,
                status.Leader == 0 ? "" : status.Leader.ToString("x"),
                status.RaftTerm,
                status.Header.Revision,
                status.RaftIndex,
                status.RaftAppliedIndex,
                status.DbSize,
                status.DbSizeInUse,
                status.DbSizeQuota,
                string.Join("; ", status.Errors.Select(e => e.Trim()))
            );
        }

        await session.Terminal.Output.WriteAsync(table.Render(session.Json));
        return allHealthy ? Ctl.Success : Ctl.Failure;
    }

    internal static async Task<int> MoveLeaderAsync(Session session)
    {
        var target = session.MemberId(0);
        using var any = await Member.ConnectToAnyAsync(session);
        var status = await any.Maintenance.StatusAsync(new StatusRequest(), any.OptionsWithDeadline);
        if (status.Leader == 0)
        {
            throw new CtlException(
                $"{any.Name} has no leader: a majority of the members must be running and connected"
            );
        }

        if (status.Leader == target)
        {
            await session.PrintAsync($"{target:x} is already the leader");
            return Ctl.Success;
        }

        using var leader = await ConnectToLeaderAsync(any, status, session);
        await (leader ?? any).Maintenance.MoveLeaderAsync(
            new MoveLeaderRequest { TargetID = target },
            any.OptionsWithDeadline
        );
        await session.PrintAsync($"leadership moved from {status.Leader:x} to {target:x}");
        return Ctl.Success;
    }

    /// <summary>Connects to the leader's client URL. Returns null if the given member is the leader.</summary>
    private static async Task<Member?> ConnectToLeaderAsync(Member any, StatusResponse status, Session session)
    {
        if (status.Leader == status.Header.MemberId)
        {
            return null;
        }

        var list = await any.Cluster.MemberListAsync(new MemberListRequest(), any.OptionsWithDeadline);
        var url = list.Members.FirstOrDefault(m => m.ID == status.Leader)?.ClientURLs.FirstOrDefault();
        return url is null
            ? throw new CtlException(
                $"the leader {status.Leader:x} has not published a client URL: specify its address with --endpoints"
            )
            : new Member(new Uri(url), session);
    }

    private static async Task<(Uri Url, StatusResponse? Status, string Failure)> GetStatusAsync(
        Uri url,
        Session session
    )
    {
        using var member = new Member(url, session);
        try
        {
            return (url, await member.Maintenance.StatusAsync(new StatusRequest(), member.OptionsWithDeadline), "");
        }
        catch (RpcException e) when (!session.Cancellation.IsCancellationRequested && Hints.IsUnreachable(e))
        {
            return (url, null, Hints.ExplainUnreachable(e));
        }
    }
}
