using System.CommandLine;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Connections;

/// <summary>The clients of a cluster, which only root may list, and the members at which root has signed in.</summary>
/// <param name="Clients">The active clients of those members.</param>
/// <param name="Admitting">The IDs of the members that have admitted the command's user as root.</param>
/// <param name="Refusals">Why each other member that answers has not.</param>
internal sealed record ClientCensus(
    IReadOnlyList<ActiveClient> Clients,
    IReadOnlyList<ulong> Admitting,
    IReadOnlyDictionary<ulong, string> Refusals
)
{
    private const int MaxListed = 10;

    internal static readonly Option<bool> AllowLockout = Symbols.Switch(
        "--allow-lockout",
        "Continue even if root or an active client may no longer be able to sign in."
    );

    /// <summary>Asks every member that serves clients. A learner serves none.</summary>
    internal static async Task<ClientCensus> TakeAsync(CommandContext context, IEnumerable<HealthAnswer> answers)
    {
        var replies = await Task.WhenAll(
            answers
                .Where(answer => answer.Member is { IsNonVoting: false } or { IsReplica: true })
                .DistinctBy(answer => answer.Member!.Id)
                .Select(async answer =>
                {
                    var client = context.Cluster.Connect(answer.Endpoint);
                    var reading = HealthAnswer.ReadAsync(client, withNames: true, context.Cancellation);
                    var (seen, failure) = await reading.TryAsync();
                    return (answer.Member!.Id, Seen: seen, Failure: failure);
                })
        );
        var isAdmitted = replies.ToLookup(reply => reply.Seen is not null);
        return new ClientCensus(
            [.. isAdmitted[true].SelectMany(reply => reply.Seen!.ActiveClients ?? [])],
            [.. isAdmitted[true].Select(reply => reply.Id)],
            isAdmitted[false].ToDictionary(reply => reply.Id, reply => reply.Failure!.Reason)
        );
    }

    /// <summary>Names some clients in one line. Returns null if there is none.</summary>
    internal static string? Describe(IEnumerable<ActiveClient> clients) =>
        clients.Select(client => client.Describe()).Distinct().ToList() switch
        {
            [] => null,
            { Count: > MaxListed } many => $"{string.Join(", ", many[..MaxListed])} and {many.Count - MaxListed} more",
            var few => string.Join(", ", few),
        };
}
