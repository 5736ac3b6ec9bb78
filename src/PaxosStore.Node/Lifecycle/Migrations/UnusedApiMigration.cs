using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;

namespace PaxosStore.Node.Lifecycle.Migrations;

/// <summary>
/// Closes the <see cref="InheritedApis"/> that have no clients: no member serves them, or nobody has used them. An
/// operator who switches one on later would otherwise serve its data to anybody, although the store has users.
/// </summary>
internal static class UnusedApiMigration
{
    /// <inheritdoc cref="Migrations.FindSteps"/>
    public static MigrationStep[]? FindSteps(KvView view, Func<Observation> observe)
    {
        var inherited = InheritedApis.Find(view).ToList();
        if (inherited.Count == 0)
        {
            return [];
        }

        // A retired store refuses the command.
        if (view.Cluster.Migration == MigrationPhase.Retired)
        {
            return null;
        }

        var seen = observe();
        var reports = seen.GetStatuses()
            .Where(aged => aged.IsCurrent)
            .Select(aged => aged.Status.Apis)
            .OfType<ServingStatus>()
            .ToList();
        var unserved = inherited.Except(reports.SelectMany(apis => apis.Served)).ToList();
        var haveAllReported = reports.Count >= seen.Members.Count;
        var unused = inherited.FindAll(api =>
            !InheritedApis.WasUsed(view, api) || (haveAllReported && unserved.Contains(api))
        );

        // A silent member may be the only one that serves an API, and closing it would lock its clients out.
        return unused.Count == 0 && unserved.Count > 0 ? null : [.. unused.Select(Close)];
    }

    private static MigrationStep Close(ClientApi api)
    {
        var name = api.ToString().ToLowerInvariant();
        return new MigrationStep(
            new ApiSwitchCommand(api, Close: true),
            $"close the unused API {name}, because the store has users; 'paxosctl auth disable --api {name}' opens it"
        );
    }
}
