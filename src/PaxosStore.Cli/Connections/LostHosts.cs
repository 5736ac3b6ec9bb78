using System.CommandLine;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Connections;

/// <summary>
/// Keeps a way open by which lost members learn of their cluster's successor. A majority of them that returns stops
/// only if it can connect to a member of the successor at one of its old addresses (docs/guarantees.md, "Two clusters").
/// </summary>
internal static class LostHosts
{
    internal static readonly Option<bool> AreOff = Symbols.Switch(
        "--lost-hosts-are-off",
        "Continue although lost members could then return as a second cluster. Make sure that they can't start."
    );

    /// <summary>Refuses to end the certificates of members that are lost, before or after a recovery.</summary>
    /// <param name="cluster">The answers of all members.</param>
    /// <param name="holders">The members whose certificates would end.</param>
    /// <exception cref="CtlException">One of them could return as a part of a second cluster.</exception>
    internal static void RequireAdmitted(Diagnosis cluster, IEnumerable<string> holders)
    {
        var running = cluster.Members.Where(member => member is { Status.HasStarted: true, Port: null }).ToList();
        var isSuccessor = cluster.Reference.Own.Lineage.Order > 0;
        var mayNeedRecovery = running.Count(member => member.IsVoter) < cluster.Quorum;
        var lost = holders.Except(running.Select(member => member.Name)).Order(StringComparer.Ordinal).ToList();
        if (lost.Count > 0 && (isSuccessor || mayNeedRecovery))
        {
            var state = isSuccessor ? "has replaced another" : "lacks a majority";
            throw Refuse(
                $"this cluster {state}, and {string.Join(", ", lost)} did not answer as its members. If lost members "
                    + "return and their certificates are refused here"
            );
        }
    }

    /// <summary>Refuses to give up the last address at which the members of a predecessor find this cluster.</summary>
    /// <param name="seen">The observation of a member.</param>
    /// <param name="leavingId">The member that would leave its address.</param>
    /// <exception cref="CtlException">No other member runs at such an address.</exception>
    internal static void RequireReachable(Observation seen, ulong leavingId)
    {
        var formerUrls = seen.Own.Lineage.FormerUrls ?? [];
        var reachable = seen.Members.Where(member =>
            member.Name.Length > 0 && member.PeerUrls.Any(formerUrls.Contains)
        );
        if (reachable.ToList() is [var last] && last.Id == leavingId)
        {
            throw Refuse(
                $"this cluster has replaced another, and {last.Name} is its last member at an address of that one. If "
                    + "lost members return and find nobody there"
            );
        }
    }

    private static CtlException Refuse(string condition) =>
        new(
            $"{condition}, they can serve as a second cluster. Make sure that they can't start, then add {AreOff.Name}"
        );
}
