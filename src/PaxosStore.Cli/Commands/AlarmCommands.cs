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

    private static async Task<int> ListAsync(CommandContext context)
    {
        var rows = await DescribeAsync(context, await context.Client.Maintenance.ListAlarmsAsync(context.Cancellation));
        if (rows.Length == 0)
        {
            context.Output.Result(NoAlarms, rows);
        }
        else
        {
            context.Output.Table(rows, new("member", row => row.Member), new("alarm", row => row.Alarm));
        }

        return Ctl.Success;
    }

    private static async Task<int> DisarmAsync(CommandContext context)
    {
        var alarms = await context.Client.Maintenance.ListAlarmsAsync(context.Cancellation);
        var rows = await DescribeAsync(context, alarms);
        foreach (var alarm in alarms)
        {
            await context.Client.Maintenance.DisarmAsync(alarm, context.Cancellation);
        }

        var lines = rows.Select(row => $"disarmed {row.Alarm} of {row.Member}").DefaultIfEmpty(NoAlarms);
        context.Output.Result(string.Join('\n', lines), rows);
        return Ctl.Success;
    }

    private static async Task<AlarmRow[]> DescribeAsync(CommandContext context, IEnumerable<Alarm> alarms)
    {
        var directory = await MemberList.ReadLocalAsync(context, context.Cluster.Endpoints);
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
