using System.CommandLine;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client.Administration;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands for the cluster's alarms.</summary>
internal static class AlarmCommands
{
    private const string NoAlarms = "no active alarms";

    internal static Command Create() =>
        CtlCommand.Group(
            "alarm",
            "List and disarm alarms.",
            CtlCommand.Online("list", "Show the active alarms.", ListAsync, []),
            CtlCommand.Online("disarm", "Disarm all alarms. Fix their cause first.", DisarmAsync, [])
        );

    private static async Task<int> ListAsync(Session session)
    {
        var rows = await DescribeAsync(session, await session.Client.Maintenance.ListAlarmsAsync(session.Cancellation));
        if (rows.Length == 0)
        {
            session.Output.Result(NoAlarms, rows);
        }
        else
        {
            session.Output.Table(rows, new("member", row => row.Member), new("alarm", row => row.Alarm));
        }

        return Ctl.Success;
    }

    private static async Task<int> DisarmAsync(Session session)
    {
        var alarms = await session.Client.Maintenance.ListAlarmsAsync(session.Cancellation);
        var rows = await DescribeAsync(session, alarms);
        foreach (var alarm in alarms)
        {
            await session.Client.Maintenance.DisarmAsync(alarm, session.Cancellation);
        }

        var lines = rows.Select(row => $"disarmed {row.Alarm} of {row.Member}").DefaultIfEmpty(NoAlarms);
        session.Output.Result(string.Join('\n', lines), rows);
        return Ctl.Success;
    }

    private static async Task<AlarmRow[]> DescribeAsync(Session session, IEnumerable<Alarm> alarms)
    {
        var directory = await MemberDirectory.ReadLocalAsync(session, session.Cluster.Endpoints);
        return
        [
            .. alarms.Select(alarm => new AlarmRow(
                alarm.MemberId == 0 ? "all" : directory.GetName(alarm.MemberId),
                alarm.Kind.ToString().ToUpperInvariant()
            )),
        ];
    }

    internal sealed record AlarmRow(string Member, string Alarm);
}
