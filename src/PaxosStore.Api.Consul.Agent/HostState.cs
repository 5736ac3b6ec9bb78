using System.Collections.Immutable;
using System.Text.Json.Serialization;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Who has registered a service or a check. The agent repairs the entry with these credentials.</summary>
/// <param name="Token">The token, or an empty string.</param>
/// <param name="File">The file that defines the entry, or an empty string for a program.</param>
internal sealed record Registrant(string Token, string File)
{
    /// <summary>A program without credentials.</summary>
    internal static Registrant Anybody { get; } = new("", "");

    /// <summary>Gets the header of a program that has sent a password. It is never written to the disk.</summary>
    [JsonIgnore]
    public string? Login { get; init; }
}

/// <summary>A service of this host.</summary>
internal sealed record HostService(CatalogService Record, Registrant By);

/// <summary>A check of this host, with its latest result.</summary>
internal sealed record HostCheck(CatalogCheck Record, Registrant By)
{
    /// <summary>Gets the agent's uptime when the check turned critical, or else at its last update.</summary>
    [JsonIgnore]
    public TimeSpan Since { get; init; }
}

/// <summary>
/// The services and checks of this host, by their IDs in the catalog's case. The type is immutable and has no clock:
/// times are the agent's uptime, so every timer starts again with the agent.
/// </summary>
internal sealed record HostState(
    string NodeId,
    ImmutableSortedDictionary<string, HostService> Services,
    ImmutableSortedDictionary<string, HostCheck> Checks
)
{
    internal static HostState Create(string nodeId, IEnumerable<HostService> services, IEnumerable<HostCheck> checks) =>
        new(
            nodeId,
            services.ToImmutableSortedDictionary(item => KeyOf(item.Record.Id), item => item, StringComparer.Ordinal),
            checks.ToImmutableSortedDictionary(item => KeyOf(item.Record.Id), item => item, StringComparer.Ordinal)
        );

    /// <summary>
    /// Takes over what the catalog has, for an agent that remembers nothing. Its first start on a migrated node, or a
    /// restart without a data directory, would otherwise remove all of the host's services. The servers have already
    /// removed the entries of another owner. The agent does not know the tokens of these entries, so it repairs them
    /// only with the rights that any program of the host has.
    /// </summary>
    internal static HostState Adopt(NodeEntries entries, TimeSpan now)
    {
        var formerFile = new Registrant("", File: "a former file");
        var fileServices = entries.Files.Services.Select(KeyOf).ToHashSet();
        var fileChecks = entries.Files.Checks.Select(KeyOf).ToHashSet();
        return Create(
            entries.NodeId,
            entries.Services.Select(service => new HostService(service, GetRegistrant(fileServices, service.Id))),
            entries.Checks.Select(check => new HostCheck(check.Record, GetRegistrant(fileChecks, check.Record.Id))
            {
                Since = now,
            })
        );

        Registrant GetRegistrant(HashSet<string> ofFiles, string id) =>
            ofFiles.Contains(KeyOf(id)) ? formerFile : Registrant.Anybody;
    }

    internal static string KeyOf(string id) => CatalogView.Fold(id);

    internal HostService? FindService(string id) => Services.GetValueOrDefault(KeyOf(id));

    internal HostCheck? FindCheck(string id) => Checks.GetValueOrDefault(KeyOf(id));

    /// <summary>Returns the checks of a service, or those of the node for an empty ID.</summary>
    internal IEnumerable<CatalogCheck> ChecksOf(string serviceId)
    {
        var key = KeyOf(serviceId);
        return Checks.Values.Select(check => check.Record).Where(check => KeyOf(check.ServiceId) == key);
    }

    /// <summary>Registers by the rules of <see cref="CatalogRegisterCommand"/>.</summary>
    /// <exception cref="KvException">A check belongs to a service that does not exist.</exception>
    internal HostState Register(EntryRegistration registration, Registrant by, TimeSpan now)
    {
        var next = this;
        if (registration.Service is { } service)
        {
            var kept = registration.Checks.Select(check => KeyOf(check.Id)).ToHashSet();
            var replaced = ChecksOf(service.Id).Select(check => KeyOf(check.Id)).Where(key => !kept.Contains(key));
            next = this with
            {
                Services = Services.SetItem(KeyOf(service.Id), new HostService(service, by)),
                Checks = registration.ReplacesChecks ? Checks.RemoveRange(replaced) : Checks,
            };
        }

        foreach (var check in registration.Checks)
        {
            if (check.ServiceId.Length > 0 && next.FindService(check.ServiceId) is null)
            {
                throw new KvException(KvErrorCode.ServiceNotFound);
            }

            var existing = next.FindCheck(check.Id);
            var result = existing?.Record ?? check;
            var since = existing is { Record.Status: CheckStatus.Critical } ? existing.Since : now;
            var record = check with { Status = result.Status, Output = result.Output };
            next = next.With(new HostCheck(record, by) { Since = since });
        }

        return next;
    }

    internal HostState RemoveService(string id) =>
        this with
        {
            Services = Services.Remove(KeyOf(id)),
            Checks = Checks.RemoveRange(ChecksOf(id).Select(check => KeyOf(check.Id))),
        };

    internal HostState RemoveCheck(string id) => this with { Checks = Checks.Remove(KeyOf(id)) };

    /// <summary>Sets the result of a check, if the check exists, and restarts its TTL.</summary>
    internal HostState WithResult(string id, ProbeResult result, TimeSpan now)
    {
        if (FindCheck(id) is not { } check)
        {
            return this;
        }

        var staysCritical = check.Record.Status == CheckStatus.Critical && result.Status == CheckStatus.Critical;
        var record = check.Record with { Status = result.Status, Output = result.Output };
        return With(check with { Record = record, Since = staysCritical ? check.Since : now });
    }

    internal HostState WithoutOutputs() =>
        Create(
            NodeId,
            Services.Values,
            Checks.Values.Select(check => check with { Record = check.Record with { Output = "" } })
        );

    /// <summary>Replaces the entries of the files. It leaves out a check whose service does not exist.</summary>
    internal HostState WithFiles(DefinitionFiles files, TimeSpan now)
    {
        var services = Services.Values.Where(item => item.By.File.Length > 0).Select(item => item.Record.Id);
        var checks = Checks.Values.Where(item => item.By.File.Length > 0).Select(item => item.Record.Id);
        var next = services
            .Where(id => !files.ServiceIds.Contains(id))
            .Aggregate(this, (state, id) => state.RemoveService(id));
        next = checks.Where(id => !files.CheckIds.Contains(id)).Aggregate(next, (state, id) => state.RemoveCheck(id));
        foreach (var (registration, by) in files.Services.Concat(files.Checks))
        {
            var required = registration.Service is null ? registration.Checks[0].ServiceId : "";
            if (required.Length == 0 || next.FindService(required) is not null)
            {
                next = next.Register(registration, by, now);
            }
        }

        return next;
    }

    /// <summary>Applies the TTLs and <c>DeregisterCriticalServiceAfter</c>.</summary>
    internal HostState Expire(TimeSpan now)
    {
        var next = this;
        foreach (var check in Checks.Values)
        {
            var (record, age) = (check.Record, now - check.Since);
            if (record is { Status: not CheckStatus.Critical, Ttl.Ticks: > 0 } && age >= record.Ttl)
            {
                var output = CatalogCheck.DescribeExpiry(record.Output);
                next = next.WithResult(record.Id, new ProbeResult(CheckStatus.Critical, output), now);
            }
            else if (
                record is { Status: CheckStatus.Critical, ServiceId.Length: > 0, DeregisterAfter.Ticks: > 0 }
                && age >= record.DeregisterAfter
            )
            {
                next = next.RemoveService(record.ServiceId);
            }
        }

        return next;
    }

    /// <summary>
    /// Takes what the catalog decides: the node's ID, the tags of a service with <c>EnableTagOverride</c>, the
    /// result of an alias of another node, and the expiry of a TTL while the agent was down.
    /// </summary>
    /// <param name="entries">The catalog's entries.</param>
    /// <param name="before">The state when the agent asked for them. A later registration keeps its own tags.</param>
    /// <param name="now">The agent's uptime.</param>
    internal HostState Learn(NodeEntries entries, HostState before, TimeSpan now)
    {
        var next = entries.NodeId.Length > 0 && entries.NodeId != NodeId ? this with { NodeId = entries.NodeId } : this;
        foreach (var stored in entries.Services)
        {
            if (
                FindService(stored.Id) is { Record.EnableTagOverride: true } own
                && ReferenceEquals(own, before.FindService(stored.Id))
                && own.Record.Name == stored.Name
                && !own.Record.Tags.SequenceEqual(stored.Tags)
            )
            {
                var tagged = own with { Record = own.Record with { Tags = stored.Tags } };
                next = next with { Services = next.Services.SetItem(KeyOf(stored.Id), tagged) };
            }
        }

        foreach (var stored in entries.Checks.Select(check => check.Record))
        {
            if (
                FindCheck(stored.Id) is { } own
                && own.Record.Definition == stored.Definition
                && (AgentLease.NeedsCatalog(stored) || HasMissedExpiry(own, stored))
            )
            {
                next = next.WithResult(stored.Id, new ProbeResult(stored.Status, stored.Output), now);
            }
        }

        return next;
    }

    /// <summary>Evaluates an alias of a service of this host.</summary>
    internal ProbeResult RunAlias(string id, CheckDefinition definition, string node)
    {
        var service = definition.AliasService;
        var checks = ChecksOf("").Concat(ChecksOf(service)).Where(check => check.Id != id);
        return AliasProbe.Evaluate(node, service, FindService(service) is not null, checks);
    }

    /// <summary>Whether the states differ at most in outputs and timers, which need no write and no sync.</summary>
    internal bool IsEssentially(HostState other) =>
        NodeId == other.NodeId
        && Services == other.Services
        && (Checks == other.Checks || Checks.Values.Select(Essence).SequenceEqual(other.Checks.Values.Select(Essence)));

    /// <summary>
    /// Whether the store has ended the TTL of a check that nobody has updated since the agent's start. After a reboot,
    /// the saved status would otherwise make a dead service healthy again for a whole TTL.
    /// </summary>
    private static bool HasMissedExpiry(HostCheck own, CatalogCheck stored) =>
        own is { Since.Ticks: 0, Record: { Kind: CheckKind.Ttl, Status: not CheckStatus.Critical } }
        && stored.Status == CheckStatus.Critical
        && CheckOutputs.IsExpiry(stored.Output);

    private static (CatalogCheck, Registrant) Essence(HostCheck check) => (check.Record with { Output = "" }, check.By);

    private HostState With(HostCheck check) => this with { Checks = Checks.SetItem(KeyOf(check.Record.Id), check) };
}
