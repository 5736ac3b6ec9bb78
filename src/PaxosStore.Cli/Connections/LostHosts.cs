using System.CommandLine;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Connections;

/// <summary>
/// Ensures that lost members can learn of their cluster's successor. They stop only if they can connect to it at one
/// of their old addresses (docs/guarantees.md, "Two clusters").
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
        var running = FindRunning(cluster);
        var lineage = cluster.Reference.Own.Lineage;
        var isSuccessor = lineage.Order > 0;
        var mayNeedRecovery = running.Count(member => member.IsVoter) < cluster.Quorum;

        // The CA's directory may lack a lost member or reuse its name, and the lineage lists only the last cluster.
        var vacant = (lineage.FormerUrls ?? []).Except(running.SelectMany(member => member.Info.PeerUrls));
        var lost = holders.Except(running.Select(member => member.Name)).Order(StringComparer.Ordinal).ToList();
        lost = lost.Count > 0 ? lost : [.. vacant];
        if (lost.Count > 0 && (isSuccessor || mayNeedRecovery))
        {
            var state = isSuccessor ? "has replaced another" : "lacks a majority";
            throw Refuse(
                $"this cluster {state}, and no member answers as {string.Join(", ", lost)}. If lost members return "
                    + "and their certificates are refused here"
            );
        }
    }

    /// <summary>Refuses to give up the last address at which the members of a predecessor find this cluster.</summary>
    /// <param name="cluster">What the members know of each other.</param>
    /// <param name="leavingId">The member that would leave its address.</param>
    /// <exception cref="CtlException">No other member runs at such an address.</exception>
    internal static void RequireReachable(Diagnosis cluster, ulong leavingId)
    {
        var formerUrls = cluster.Reference.Own.Lineage.FormerUrls ?? [];
        var leaving = cluster.Members.FirstOrDefault(member => member.Id == leavingId);
        if (
            leaving is { IsPending: false }
            && IsAtFormerUrl(leaving)
            && !FindRunning(cluster).Exists(member => member.Id != leavingId && IsAtFormerUrl(member))
        )
        {
            throw Refuse(
                $"this cluster has replaced another, and {leaving.Name} is its last member at an address of that one. "
                    + "If lost members return and find nobody there"
            );
        }

        bool IsAtFormerUrl(MemberCondition member) => member.Info.PeerUrls.Any(formerUrls.Contains);
    }

    private static List<MemberCondition> FindRunning(Diagnosis cluster) =>
        [.. cluster.Members.Where(member => member is { Status.HasStarted: true, Port: null })];

    private static CtlException Refuse(string condition) =>
        new(
            $"{condition}, they can serve as a second cluster. Make sure that they can't start, then add {AreOff.Name}"
        );
}
