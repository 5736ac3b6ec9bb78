using System.CommandLine;
using PaxosStore.Cli.Parsing;
using PaxosStore.Kv.Auth;
using Paxosstorepb;

namespace PaxosStore.Cli.Restores;

/// <summary>
/// Predicts who may use the cluster after a restore or a migration. The members decide again at the commit.
/// </summary>
internal static class AccessChange
{
    internal static readonly Option<bool> Allow = Symbols.Switch(
        "--allow-open-access",
        "Take the source's access settings, even if they open data that is closed now."
    );

    internal static ApiSettings GetPresent(RestoreSummary cluster) =>
        new(cluster.ConsulRoot, cluster.ClosesConsul, cluster.ClosesZookeeper);

    /// <summary>Returns the settings that the cluster will have.</summary>
    /// <exception cref="CtlException">They would open data, and the operator has not allowed that.</exception>
    internal static ApiSettings Predict(Session session, RestoreSummary cluster, AuthState restored)
    {
        var settings = session.Get(Allow)
            ? restored.Apis
            : GetPresent(cluster).KeepClosed(cluster.AuthEnabled, restored);
        var reason = restored.Enabled
            ? $"the open Consul API would get the keys under {restored.Apis.ConsulRoot}. Close it first with "
                + "'paxosctl auth enable --api consul', or add"
            : "the source has authentication off, so every client would get full access. To accept that, add";
        return settings ?? throw new CtlException($"no changes were made: {reason} {Allow.Name}");
    }

    /// <summary>Describes whether an API serves callers without credentials.</summary>
    internal static string Describe(ClientApi api, bool isEnabled, ApiSettings settings) =>
        settings.IsOpen(api, isEnabled) ? "open" : "closed";
}
