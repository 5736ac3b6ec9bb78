using Etcdserverpb;
using PaxosStore.Client.Administration;
using PaxosStore.Client.Transport;

namespace PaxosStore.Cli.Migration;

/// <summary>
/// A freeze, and the member that was asked for it. The alarm does not stop changes to users and roles, and
/// anybody can disarm it, so the migration checks both until etcd stops.
/// </summary>
/// <param name="Member">The member that has applied the alarm.</param>
/// <param name="Auth">The state of authentication at the freeze; null for etcd 3.4, which does not report it.</param>
internal sealed record EtcdFreeze(EtcdMember Member, (bool IsEnabled, ulong Revision)? Auth)
{
    internal static async Task<EtcdFreeze> BeginAsync(EtcdMember member, CancellationToken cancellation)
    {
        await EtcdSource.FreezeAsync(member);
        var reportsAuth = !member.Status.Version.StartsWith("3.4.", StringComparison.Ordinal);
        return new EtcdFreeze(member, reportsAuth ? await ReadAuthAsync(member, cancellation) : null);
    }

    /// <exception cref="CtlException">etcd may hold changes that the copy lacks.</exception>
    internal async Task RequireIntactAsync(EtcdMember member, CancellationToken cancellation)
    {
        // The freeze is a CORRUPT alarm. The status of a lagging member may not show it yet. So before failing, also
        // call ListAlarms, which goes through etcd's log and is never stale.
        var maintenance = member.Client.Maintenance;
        var status = await maintenance.GetStatusAsync(cancellation);
        if (
            !status.Errors.Any(error => error.Contains("alarm:CORRUPT", StringComparison.Ordinal))
            && !(await maintenance.ListAlarmsAsync(cancellation)).Any(alarm => alarm.Kind == AlarmKind.Corrupt)
        )
        {
            throw new CtlException("etcd may take writes after the copy, because its alarm was disarmed");
        }

        if (Auth is not null && Auth != await ReadAuthAsync(member, cancellation))
        {
            throw new CtlException("etcd's users or roles changed after the copy");
        }
    }

    private static async Task<(bool, ulong)> ReadAuthAsync(EtcdMember member, CancellationToken cancellation)
    {
        var reply = await member.Client.Connection.CallAsync(
            CallKind.Read,
            new AuthStatusRequest(),
            static (member, request, options) => member.Auth.AuthStatusAsync(request, options),
            cancellation
        );
        return (reply.Enabled, reply.AuthRevision);
    }
}
