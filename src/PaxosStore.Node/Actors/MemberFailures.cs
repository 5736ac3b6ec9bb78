using System.Reflection;
using Akka.Actor;
using PaxosStore.Consensus;
using PaxosStore.Node.Runtime;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Actors;

/// <summary>The member must stop; the reason is a message for the operator.</summary>
internal sealed record MemberFailure(string Reason) : INoSerializationVerificationNeeded;

/// <summary>Creates the messages for permanent member failures. Each includes the remedy.</summary>
internal static class MemberFailures
{
    public static MemberFailure Outdated(MemberContext context) =>
        new(
            $"{context.Settings.DataDirectory} is older than another member remembers, as after a restore of a disk "
                + $"image, so member {context.Self} ('{context.Settings.Name}') must not vote again. The server now "
                + "starts it again; an application must do so itself. It then replaces itself and sets the data aside"
        );

    public static MemberFailure OutdatedButNeeded(MemberContext context) =>
        new(
            $"{context.Settings.DataDirectory} is an old copy, and the cluster has continued from it without writes "
                + $"that another member holds. Member {context.Self} ('{context.Settings.Name}') keeps its vote. The "
                + "server now starts it again; an application must do so itself. Keep the directory of the member that "
                + "stops as corrupt"
        );

    public static MemberFailure Removed(MemberContext context) =>
        new(
            $"member {context.Self} ('{context.Settings.Name}') was removed from the cluster. To rejoin, move away "
                + $"{context.Settings.DataDirectory}, run 'paxosctl member add', and start the member with "
                + $"{context.Settings.Names.Of("join")} and the peer URL of a member"
                + (
                    context.Settings.Sql is null
                        ? ""
                        : $". Otherwise delete its journal {context.Identity.PersistenceId} from the database when you "
                            + "delete the directory"
                )
        );

    public static MemberFailure Corrupt(MemberContext context, long slot) =>
        new(
            $"the log or state of member {context.Self} ('{context.Settings.Name}') differs from that of the other "
                + $"members at slot {slot}, so it stops. Keep {context.Settings.DataDirectory}: it may hold the only "
                + "copy of acknowledged writes. Save them with 'paxosctl offline export FILE --data-dir "
                + $"{SafeText.Quote(context.Settings.DataDirectory)}', and compare them with the cluster's data. "
                + "Start the members that are down. Once a majority runs, start this member on a new directory, where "
                + "it replaces itself"
                + (context.Newest.IsVoter(context.Self) ? ", and run 'paxosctl alarm disarm'" : "")
        );

    public static MemberFailure LostValue(long slot) =>
        new(
            $"slot {slot} needs a damaged value, and no other voter has sent a snapshot. "
                + "Check the disk, start the members that are down, and start this member again. If there is no other "
                + "voter, run 'paxosctl offline recover' on a standby or a replica, or as the last resort here"
        );

    public static MemberFailure WriteFailed(Exception cause) =>
        new(
            $"a journal write failed ({cause.GetBaseException().Message}); what reached the disk is "
                + "unknown, so the member stops. Check the disk or the database, then start the member again"
        );

    public static MemberFailure WriteRejected(Exception cause) =>
        new(
            $"the journal rejected a write ({cause.GetBaseException().Message}), so the member stops. Check "
                + "the database, then start the member again"
        );

    public static MemberFailure JournalUnreadable(Exception cause) =>
        new(
            $"the journal can't be read ({cause.GetBaseException().Message}): check the disk or the database, then "
                + "start the member again"
        );

    public static MemberFailure ActorFailed(Exception failure) => new(Describe(failure));

    public static MemberFailure StartFailed(Exception error) =>
        new(
            error switch
            {
                MemberStartupException or ApplyFailedException or InvariantViolationException => Describe(error),
                IOException or UnauthorizedAccessException =>
                    $"the member can't start ({error.Message}): check the disk, then start the member again",
                _ => $"the member can't start: {error}",
            }
        );

    private static string Describe(Exception failure) =>
        failure switch
        {
            InvariantViolationException => $"a protocol invariant was violated: {failure.Message}",
            ApplyFailedException { InnerException: MemberStartupException cause } => cause.Message,
            MemberStartupException or ApplyFailedException => failure.Message,

            // Akka wraps the failure of an actor's constructor.
            ActorInitializationException
            or TypeLoadException
            or TargetInvocationException when failure.InnerException is { } cause => Describe(cause),
            _ => $"unexpected error: {failure}",
        };
}
