using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox;

/// <summary>The work that the store acknowledged to one kind of client.</summary>
/// <param name="Acknowledged">The number of operations, without those on sessions and locks.</param>
/// <param name="Sessions">The number of sessions.</param>
/// <param name="Expired">The number of sessions that ended before their client tried to close them.</param>
/// <param name="Locks">The number of granted locks.</param>
public readonly record struct ClientCounts(long Acknowledged, long Sessions, long Expired, long Locks)
{
    /// <summary>Counts the work of these kinds of clients, including those that did none.</summary>
    public static IReadOnlyDictionary<ClientKind, ClientCounts> Of(
        IEnumerable<ClientKind> kinds,
        IReadOnlyList<Operation> operations,
        IReadOnlyList<SessionOperation> steps
    ) =>
        kinds.ToDictionary(
            kind => kind,
            kind => new ClientCounts(
                operations.Count(o => o.Api == kind && o.Outcome == Outcome.Ok),
                steps.Count(o => o.Api == kind && o.Step == SessionStep.Open),
                steps.Where(o => o.Api == kind).GroupBy(o => o.Session).Count(HasExpired),
                steps.Count(o => o.Api == kind && o.IsGrant)
            )
        );

    /// <summary>Adds up the counts of each kind.</summary>
    public static IReadOnlyDictionary<ClientKind, ClientCounts> Sum(
        IEnumerable<KeyValuePair<ClientKind, ClientCounts>> counts
    ) =>
        counts
            .GroupBy(p => p.Key, p => p.Value)
            .ToDictionary(
                g => g.Key,
                g => new ClientCounts(
                    g.Sum(c => c.Acknowledged),
                    g.Sum(c => c.Sessions),
                    g.Sum(c => c.Expired),
                    g.Sum(c => c.Locks)
                )
            );

    private static bool HasExpired(IEnumerable<SessionOperation> session) =>
        session
            .TakeWhile(o => o.Step != SessionStep.Close)
            .Any(o => o is { Step: SessionStep.Renew, Reply.Succeeded: false });
}
