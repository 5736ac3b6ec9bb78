using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Faults;

/// <summary>Performs administrative operations while clients use the store.</summary>
internal static class AdminFaults
{
    /// <summary>The password of the user root.</summary>
    public const string Password = "blackbox";

    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Adds a learner, promotes it and removes another member. This may outlast the fault phase, because a membership
    /// change requires a quorum.
    /// </summary>
    public static Task ReplaceMemberAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        context.ChangeMembersAsync(() => AddAndRemoveAsync(context, fault));

    private static async Task AddAndRemoveAsync(FaultContext context, PlannedFault fault)
    {
        var from = HistoryRecorder.Now;
        var membership = new Membership(context.Cluster);
        var added = await membership.AddAsync(learner: true);
        context.Counts.Add("member added and promoted", 1);
        var old = context
            .Find(fault.Target)
            .Concat(context.Cluster.Members)
            .Where(n => n != added)
            .FirstOrDefault(context.TryReserve);
        if (old is not null)
        {
            await membership.RemoveAsync(old);
            context.Counts.Add("member removed", 1);
            context.Release([old]);
        }

        context.Mark($"{added} for {old}", $"{added} {old}", from);
    }

    /// <summary>
    /// Removes members until the fault's amount is left, and adds as many new ones. Straight after each change, the
    /// target is killed, or loses its directory if the others are a majority. This may outlast the fault phase.
    /// </summary>
    public static Task ResizeAsync(FaultContext context, PlannedFault fault, CancellationToken heal) =>
        context.ChangeMembersAsync(async () =>
        {
            var from = HistoryRecorder.Now;
            var membership = new Membership(context.Cluster);
            var size = context.Cluster.Members.Length;
            while (context.Cluster.Members.Length > fault.Amount)
            {
                MemberProcess? old = null;
                await Poll.UntilAsync("a member is free to be removed", () =>
                    (old = context.Shuffle().FirstOrDefault(context.TryReserve)) is not null
                );
                await membership.RemoveAsync(old!);
                context.Release([old!]);
                await StrikeAsync();
            }

            while (context.Cluster.Members.Length < size)
            {
                await membership.AddAsync();
                await StrikeAsync();
            }

            context.Counts.Add($"shrunk from {size} to {fault.Amount} and grown again", 1);
            context.Mark($"resize to {fault.Amount}", "", from);

            Task StrikeAsync() =>
                context.Cluster.Members.Length >= 3 && context.Toss()
                    ? MemberFaults.WipeAsync(context, context.Find(fault.Target)[0], fault, heal)
                    : MemberFaults.KillAsync(context, fault, heal);
        });

    /// <summary>
    /// Toggles authentication repeatedly, and ends when it is disabled. The fault's amount is the interval in
    /// milliseconds.
    /// </summary>
    public static async Task ToggleAuthAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var from = HistoryRecorder.Now;
        var end = from + (long)(fault.Seconds * 1e9);
        var isDisabled = true;
        while (HistoryRecorder.Now < end && !heal.IsCancellationRequested)
        {
            if (
                await TryAsync(context, c =>
                    c.Auth.AuthEnableAsync(
                        new AuthEnableRequest(),
                        deadline: MemberClient.Within(CallTimeout)
                    ).ResponseAsync
                )
            )
            {
                context.Counts.Add("auth toggled", 1);
            }

            await SignInAsync(context);
            await FaultContext.WaitAsync(TimeSpan.FromMilliseconds(fault.Amount), heal);
            isDisabled = await TryAsync(context, c =>
                c.Auth.AuthDisableAsync(
                    new AuthDisableRequest(),
                    deadline: MemberClient.Within(CallTimeout)
                ).ResponseAsync
            );
            context.Counts.Add("auth toggled", isDisabled ? 1 : 0);
            await FaultContext.WaitAsync(TimeSpan.FromMilliseconds(fault.Amount), heal);
        }

        // If the sign-in has failed too, the other faults have no token for their changes of members.
        if (!isDisabled)
        {
            await DisableAuthAsync(context);
        }

        context.Mark("auth on and off", "", from);
    }

    /// <summary>Adds the user root with the role root.</summary>
    public static async Task AddRootAsync(TestCluster cluster)
    {
        var auth = cluster.Clients[0].Auth;
        await auth.UserAddAsync(new AuthUserAddRequest { Name = "root", Password = Password });
        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "root" });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
    }

    /// <summary>Disables authentication, retrying until the request succeeds.</summary>
    public static async Task DisableAuthAsync(FaultContext context)
    {
        await Poll.UntilAsync("authentication is disabled", TryDisableAsync);
        context.Credentials.Token = null;

        async Task<bool> TryDisableAsync()
        {
            var isDisabled = await TryAsync(context, c =>
                c.Auth.AuthDisableAsync(
                    new AuthDisableRequest(),
                    deadline: MemberClient.Within(CallTimeout)
                ).ResponseAsync
            );
            if (!isDisabled)
            {
                await SignInAsync(context);
            }

            return isDisabled;
        }
    }

    /// <summary>Gets a new token, retrying until a member issues one or says that none is needed.</summary>
    public static Task RenewTokenAsync(FaultContext context, TimeSpan timeout)
    {
        return Poll.UntilAsync("root has signed in again", TryRenewAsync, timeout);

        async Task<bool> TryRenewAsync()
        {
            try
            {
                using var client = context.Cluster.Connect(context.Shuffle()[0]);
                var request = new AuthenticateRequest { Name = "root", Password = Password };
                var reply = await client.Auth.AuthenticateAsync(request, deadline: MemberClient.Within(CallTimeout));
                context.Credentials.Token = reply.Token;
                return true;
            }
            catch (RpcException e)
            {
                return e.Status.Detail == "etcdserver: authentication is not enabled";
            }
        }
    }

    /// <summary>Transfers leadership to another member.</summary>
    public static async Task MoveLeaderAsync(FaultContext context, PlannedFault fault, CancellationToken heal)
    {
        var from = HistoryRecorder.Now;
        var processes = context.Cluster.Members;
        var leader = context.Find("leader")[0];
        try
        {
            using var client = context.Cluster.Connect(leader);
            var members = (
                await client.Cluster.MemberListAsync(
                    new MemberListRequest(),
                    deadline: MemberClient.Within(CallTimeout),
                    cancellationToken: heal
                )
            ).Members;
            var next = members.FirstOrDefault(m =>
                m.Name != leader.Name && !m.IsLearner && processes.Any(n => n.Name == m.Name && n.IsRunning)
            );
            if (next is null)
            {
                return;
            }

            await client.Maintenance.MoveLeaderAsync(
                new MoveLeaderRequest { TargetID = next.ID },
                deadline: MemberClient.Within(CallTimeout),
                cancellationToken: heal
            );
            context.Counts.Add("leader moved", 1);
            context.Mark("leader moved", leader.Name, from);
        }
        catch (RpcException)
        {
            context.Counts.Add("leader moves refused", 1);
        }
    }

    private static async Task SignInAsync(FaultContext context)
    {
        var request = new AuthenticateRequest { Name = "root", Password = Password };
        await TryAsync(context, async c =>
        {
            var reply = await c.Auth.AuthenticateAsync(request, deadline: MemberClient.Within(CallTimeout));
            context.Credentials.Token = reply.Token;
            return reply;
        });
    }

    /// <summary>Calls each member in turn until one succeeds. Returns false if none does.</summary>
    private static async Task<bool> TryAsync<T>(FaultContext context, Func<MemberClient, Task<T>> call)
    {
        foreach (var (member, client) in context.Cluster.Members.Zip(context.Cluster.Clients))
        {
            if (!member.IsRunning)
            {
                continue;
            }

            try
            {
                await call(client);
                return true;
            }
            catch (RpcException)
            {
                continue; // the next member may succeed
            }
        }

        return false;
    }
}
