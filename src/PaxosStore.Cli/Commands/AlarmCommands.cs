using Etcdserverpb;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands for the cluster's alarms.</summary>
internal static class AlarmCommands
{
    internal static async Task<int> ListAsync(Session session)
    {
        using var member = await Member.ConnectToAnyAsync(session);
        var reply = await member.Maintenance.AlarmAsync(new AlarmRequest(), member.OptionsWithDeadline);
        var table = new Table("member", "alarm");
        foreach (var alarm in reply.Alarms)
        {
            table.Add(Id(alarm), Name(alarm));
        }

        if (reply.Alarms.Count > 0 || session.Json)
        {
            await session.Terminal.Output.WriteAsync(table.Render(session.Json));
        }
        else
        {
            await session.PrintAsync("no active alarms");
        }

        return Ctl.Success;
    }

    internal static async Task<int> DisarmAsync(Session session)
    {
        using var member = await Member.ConnectToAnyAsync(session);
        var reply = await member.Maintenance.AlarmAsync(new AlarmRequest(), member.OptionsWithDeadline);
        foreach (var alarm in reply.Alarms)
        {
            var request = new AlarmRequest
            {
                Action = AlarmRequest.Types.AlarmAction.Deactivate,
                MemberID = alarm.MemberID,
                Alarm = alarm.Alarm,
            };
            await member.Maintenance.AlarmAsync(request, member.OptionsWithDeadline);
            await session.PrintAsync($"disarmed {Name(alarm)} of {Id(alarm)}");
        }

        if (reply.Alarms.Count == 0)
        {
            await session.PrintAsync("no active alarms");
        }

        return Ctl.Success;
    }

    private static string Id(AlarmMember alarm) => alarm.MemberID == 0 ? "all" : alarm.MemberID.ToString("x");

    private static string Name(AlarmMember alarm) => alarm.Alarm.ToString().ToUpperInvariant();
}
