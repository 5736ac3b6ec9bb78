using PaxosStore.Node.Meeting;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Actors;

/// <summary>Creates the messages for permanent member failures. Each includes the remedy.</summary>
internal static class MemberFailures
{
    public static MemberFailure Outdated(MemberContext context) =>
        new(
            $"{context.Settings.DataDirectory} is older than another member remembers, as after a restore of a disk "
                + $"image, so member {context.Self} ('{context.Settings.Name}') must not vote again. The server now starts "
                + "it again; an application must do so itself. It then replaces itself and sets the data aside"
        );

    public static MemberFailure ValueDamaged(MemberContext context, string damage) =>
        new(
            $"{damage}, so member {context.Self} ('{context.Settings.Name}') gives up "
                + $"{context.Settings.DataDirectory}. The server now starts it again; an application must do so "
                + "itself. It then replaces itself and sets the data aside. Check the disk"
        );

    public static MemberFailure Removed(MemberContext context) =>
        new(
            $"member {context.Self} ('{context.Settings.Name}') was removed from the cluster. To rejoin, move away "
                + $"{context.Settings.DataDirectory}, and start the member with --join and the peer URL of a member"
                + (
                    context.Settings.Sql is null
                        ? ""
                        : $". Otherwise delete its journal {context.Identity.PersistenceId} from the database when you "
                            + "delete the directory"
                )
        );

    public static MemberFailure Displaced(MemberContext context, Displaced verdict)
    {
        var directory = context.Settings.DataDirectory;
        var marker = Path.Combine(directory, DataFileNames.Displaced);
        var url = MemberSettings.FormatUrl(context.Settings.AdvertisePeerUrl);
        var other = $"cluster {verdict.ClusterId:x} at {verdict.PeerUrl}";
        return new(
            verdict.Cause == Displacement.Superseded
                ? $"{other} has replaced this member's cluster {context.ClusterId:x} by a recovery or an offline "
                    + $"restore, so '{context.Settings.Name}' stops and keeps its data. To rejoin, run 'paxosctl "
                    + $"member add {url}' in that cluster unless it lists this address, move {directory} away, and "
                    + $"start the member with --join {verdict.PeerUrl}. To take the recovery back instead, stop all "
                    + $"members of that cluster and move their directories away, then delete {marker} on each old "
                    + "member"
                : $"'{context.Settings.Name}' has founded cluster {context.ClusterId:x}, but {other} has a member with "
                    + "the same name and address, so this member stops and keeps its data. To return to that cluster, "
                    + $"move {directory} away, and start the member with --join {verdict.PeerUrl}. If that cluster "
                    + $"is obsolete, stop its members or remove this one from it, then delete {marker}"
        );
    }

    public static MemberFailure Corrupt(MemberContext context, long slot) =>
        new(
            $"the log or state of member {context.Self} ('{context.Settings.Name}') differs from that of the other members "
                + $"at slot {slot}, so it stops. Keep {context.Settings.DataDirectory}: it may hold the only copy of "
                + "acknowledged writes. Save them with 'paxosctl offline export FILE --data-dir "
                + $"{context.Settings.DataDirectory}', and compare them with the cluster's data. Then start the member on "
                + "a new directory, where it replaces itself"
                + (context.Newest.IsVoter(context.Self) ? ", and run 'paxosctl alarm disarm'" : "")
        );

    public static MemberFailure TooLittleMemory(MemberContext context, long heapBytes) =>
        new(
            $"the cluster's data and history do not fit into the heap limit of {Units.Size(heapBytes)}, so member "
                + $"{context.Self} ('{context.Settings.Name}') stops. It has no vote, and the cluster continues "
                + "without it. Give it as much memory as a voter and start it again, or remove it"
        );
}
