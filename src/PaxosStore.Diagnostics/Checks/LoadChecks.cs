using static PaxosStore.Diagnostics.Finding;

namespace PaxosStore.Diagnostics.Checks;

/// <summary>Checks whether the members turn clients away.</summary>
internal static class LoadChecks
{
    /// <summary>A full store is left to the check of the space, whose finding ends as soon as there is space.</summary>
    public static IEnumerable<Finding> CheckRefusals(Diagnosis cluster)
    {
        var problems =
            from found in cluster.Reporting
            from refusals in found.Status.Apis?.Refusals ?? []
            where refusals.Cause != RefusalCause.Space
            let text = Describe(refusals.Cause)
            select Problem(
                $"{found.Member.Name} has recently refused {refusals.Count} of its clients' requests or connections, "
                    + $"because {text.Reason}",
                $"Its log names the clients. {text.Advice}",
                found.Member
            );
        return problems
            .Concat(cluster.NotChecked(status => status.Apis is not null))
            .DefaultIfEmpty(Ok("no member has recently refused a client for lack of resources"));
    }

    private static (string Reason, string Advice) Describe(RefusalCause cause) =>
        cause switch
        {
            RefusalCause.Memory => ("it lacked memory", "Make them ask for less at once, or raise the memory limit."),
            RefusalCause.Connections => ("it had too many connections", "The log also says which limit to raise."),
            RefusalCause.Stalled => ("they did not send or read in time", "Check them and their network."),
            _ => ("a queue or a table was full", "Run 'paxosctl top' to see who sends the most."),
        };
}
