using System.Text.Json;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>A request that changes the entries of the agent's node.</summary>
/// <param name="Subject">Names the entry in messages.</param>
/// <param name="Path">The route.</param>
/// <param name="Body">The body.</param>
/// <param name="By">Whose credentials the request has, or null for the agent's own.</param>
internal sealed record CatalogWrite(string Subject, string Path, byte[] Body, Registrant? By)
{
    internal bool IsRegistration => Path == AgentProtocol.RegisterPath;

    /// <summary>Gets whether the write removes an entry or starts a maintenance.</summary>
    internal bool IsWithdrawal { get; init; }

    /// <summary>Gets what a repair writes instead if the servers deny these credentials, or null.</summary>
    internal CatalogWrite? Fallback { get; init; }

    /// <summary>Leaves out the outputs, which could make the request too large. The next sync reports them.</summary>
    internal static CatalogWrite Register(EntryRegistration registration, Registrant by)
    {
        var subject = registration.Service is { } service
            ? $"service \"{service.Id}\""
            : $"check \"{registration.Checks[0].Id}\"";
        var sent = registration with { Checks = [.. registration.Checks.Select(check => check with { Output = "" })] };
        return new CatalogWrite(
            by.File.Length > 0 ? $"{subject} in {by.File}" : subject,
            AgentProtocol.RegisterPath,
            JsonSerializer.SerializeToUtf8Bytes(sent, AgentJson.Default.EntryRegistration),
            by
        )
        {
            IsWithdrawal = registration is { Service: null, Checks: [{ Kind: CheckKind.Maintenance }] },
        };
    }

    /// <summary>Removes a service or a check. Without either ID, it removes the whole node.</summary>
    internal static CatalogWrite Deregister(string node, string serviceId, string checkId, Registrant? by)
    {
        var body = new CatalogDeregistration
        {
            Node = node,
            ServiceID = serviceId,
            CheckID = checkId,
        };
        var subject = $"the removal of {(checkId.Length > 0 ? "check" : "service")} \"{serviceId}{checkId}\"";
        return new CatalogWrite(subject, "/v1/catalog/deregister", ConsulJson.Serialize(body), by)
        {
            IsWithdrawal = true,
        };
    }
}

/// <summary>Finds what the catalog needs to become equal to the host's state. It does no I/O.</summary>
internal sealed class CatalogDifference(string node, HostState host, NodeEntries entries)
{
    // Keeps a sync request below the servers' limit even if JSON escapes every character.
    private const int MaxReportLength = 48 * 1024;
    private const int ResultOverhead = 128;

    private readonly Dictionary<string, CatalogService> _services = entries.Services.ToDictionary(service =>
        HostState.KeyOf(service.Id)
    );
    private readonly Dictionary<string, StoredCheck> _checks = entries.Checks.ToDictionary(check =>
        HostState.KeyOf(check.Record.Id)
    );

    /// <summary>
    /// Returns the writes in stages. Those of one stage may run at the same time. The node's checks precede the
    /// services, and a service goes together with its maintenance and the checks of the same registrant. The service
    /// would otherwise count as healthy until its failing check arrives.
    /// </summary>
    internal List<CatalogWrite>[] FindRepairs()
    {
        var checksByService = host.Checks.Values.ToLookup(check => HostState.KeyOf(check.Record.ServiceId));
        var services = new List<CatalogWrite>();
        var otherChecks = new List<CatalogWrite>();
        foreach (var (key, (service, by)) in host.Services)
        {
            var checks = checksByService[key];
            if (!_services.TryGetValue(key, out var stored) || !AreEqual(service, stored))
            {
                var goesAlong = checks.ToLookup(check => check.By == by || check.Record.Kind == CheckKind.Maintenance);
                CatalogCheck[] own = [.. goesAlong[true].Select(check => check.Record)];
                var write = CatalogWrite.Register(new EntryRegistration(service, own, ReplacesChecks: false), by);

                // An outdated instance must not stay. It would count as healthy, perhaps with a port that is closed.
                services.Add(write with { Fallback = stored is null ? null : Remove(service) });
                checks = goesAlong[false];
            }

            otherChecks.AddRange(RegisterMissing(checks));
        }

        return
        [
            [.. FindRemovals()],
            [.. RegisterMissing(checksByService[""])],
            services,
            otherChecks,
        ];
    }

    /// <summary>Returns the results that the store lacks. Those that do not fit wait for the next call.</summary>
    /// <param name="includesOutputs">
    /// Whether to report a check whose output alone has changed. That wakes every watcher of the service.
    /// </param>
    internal IEnumerable<CheckState> FindResults(bool includesOutputs)
    {
        var length = 0;

        // An outdated definition gets the results too. If its repair is denied, it would otherwise pass for ever.
        var known = host.Checks.Select(check =>
            (Own: check.Value.Record, Stored: _checks.GetValueOrDefault(check.Key))
        );
        foreach (var (own, stored) in known.OrderBy(check => check.Own.Status == check.Stored?.Record.Status))
        {
            if (
                stored is null
                || !AreSame(own.ServiceId, stored.Record.ServiceId)
                || AgentLease.NeedsCatalog(own)
                || AgentLease.NeedsCatalog(stored.Record)
            )
            {
                continue;
            }

            var output = own.Output[..Math.Min(own.Output.Length, AgentProtocol.MaxOutputLength)];
            var isFirstProbe = own.Kind != CheckKind.Ttl && stored.Record.Output.Length == 0;
            var isOutputDue = includesOutputs || isFirstProbe;
            var isDue = own.Status != stored.Record.Status || (isOutputDue && !stored.HasOutput(output));
            var cost = ResultOverhead + own.Id.Length + output.Length;
            if (isDue && length + cost <= MaxReportLength)
            {
                length += cost;
                yield return new CheckState(own.Id, stored.Revision, own.Status, output);
            }
        }
    }

    /// <summary>
    /// Removals use the agent's token. An ID that now belongs to another service counts as gone, because the new
    /// registration's token could replace that entry only with the rights for the old service too.
    /// </summary>
    private IEnumerable<CatalogWrite> FindRemovals()
    {
        var services = entries.Services.Where(stored =>
            host.FindService(stored.Id) is not { } own || !AreSame(own.Record.Name, stored.Name)
        );
        var gone = services.Select(service => HostState.KeyOf(service.Id)).ToHashSet();
        var checks = entries
            .Checks.Select(check => check.Record)
            .Where(stored => !gone.Contains(HostState.KeyOf(stored.ServiceId)))
            .Where(stored =>
                host.FindCheck(stored.Id) is not { } own || !AreSame(own.Record.ServiceId, stored.ServiceId)
            );
        return gone.Select(id => CatalogWrite.Deregister(node, id, checkId: "", by: null))
            .Concat(checks.Select(check => CatalogWrite.Deregister(node, serviceId: "", check.Id, by: null)));
    }

    private IEnumerable<CatalogWrite> RegisterMissing(IEnumerable<HostCheck> checks) =>
        from check in checks
        where FindEqual(check.Record) is null
        let write = CatalogWrite.Register(new EntryRegistration(null, [check.Record], ReplacesChecks: false), check.By)
        select check.Record.Kind == CheckKind.Maintenance ? KeepMaintenance(write, check.Record) : write;

    /// <summary>
    /// A maintenance outlasts the token that has started it. The agent's token stands in for that of a node, and the
    /// service's token for that of a service. If that is denied too, the service leaves the catalog.
    /// </summary>
    private CatalogWrite KeepMaintenance(CatalogWrite write, CatalogCheck check) =>
        write with
        {
            Fallback = host.FindService(check.ServiceId) is { } service
                ? write with
                {
                    By = service.By,
                    Fallback = Remove(service.Record),
                }
                : write with
                {
                    By = null,
                },
        };

    private CatalogWrite Remove(CatalogService service) =>
        CatalogWrite.Deregister(node, service.Id, checkId: "", by: null);

    /// <summary>Returns the stored check if it differs from this one at most in its result.</summary>
    private StoredCheck? FindEqual(CatalogCheck check)
    {
        var stored = _checks.GetValueOrDefault(HostState.KeyOf(check.Id));
        return stored is not null && Define(stored.Record) == Define(check) ? stored : null;

        static CatalogCheck Define(CatalogCheck check) =>
            check with
            {
                Node = "",
                ServiceName = "",
                Status = default,
                Output = "",
            };
    }

    private static bool AreSame(string name, string other) => HostState.KeyOf(name) == HostState.KeyOf(other);

    private static bool AreEqual(CatalogService service, CatalogService other) =>
        ServiceConverter.Format(service).SequenceEqual(ServiceConverter.Format(other));
}
