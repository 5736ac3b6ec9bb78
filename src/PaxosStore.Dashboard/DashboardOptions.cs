namespace PaxosStore.Dashboard;

/// <summary>The options of the dashboard.</summary>
/// <param name="Hosts">
/// The host names under which browsers may reach the dashboard without TLS. IP addresses and <c>localhost</c> are
/// always accepted.
/// </param>
public sealed record DashboardOptions(IReadOnlyCollection<string> Hosts);
