using System.CommandLine;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Connections;

/// <summary>The clients of a cluster, which only root may list, and the members at which root has signed in.</summary>
/// <param name="Clients">The active clients of those members.</param>
/// <param name="Admitting">The IDs of the members that have admitted the command's user as root.</param>
/// <param name="Observations">What those members know, also of their peers.</param>
/// <param name="Refusals">Why each other member that answers has not.</param>
internal sealed record ClientCensus(
    IReadOnlyList<ActiveClient> Clients,
    IReadOnlyList<ulong> Admitting,
    IReadOnlyList<Observation> Observations,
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
            [.. isAdmitted[true].Select(reply => reply.Seen!)],
            isAdmitted[false].ToDictionary(reply => reply.Id, reply => reply.Failure!.Reason)
        );
    }

    /// <summary>
    /// Returns a member's running clients without a user, or null if they are unknown. A member that this host can't
    /// call has named some to its peers, at least one for each API that has any.
    /// </summary>
    internal IEnumerable<ActiveClient>? FindAnonymous(MemberCondition member)
    {
        var reported = Observations
            .SelectMany(seen => seen.Peers)
            .Where(peer => peer.IsCurrent && peer.Status.Id == member.Id)
            .MinBy(peer => peer.Age);
        var clients = Observations.FirstOrDefault(seen => seen.Own.Id == member.Id) is { } own
            ? own.ActiveClients ?? []
            : reported?.Status.Apis?.AnonymousClients;

        // The application in which a member is embedded calls it without an address.
        return clients
            ?.Where(client => client is { User: "", IsRunning: true })
            .Select(client =>
                client.Address.Length > 0 ? client
                : member.Status is { IsEmbedded: true }
                    ? client with
                    {
                        Address = $"member {member.Name} (its application)",
                    }
                : client with { Address = $"a Unix socket of member {member.Name}" }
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
