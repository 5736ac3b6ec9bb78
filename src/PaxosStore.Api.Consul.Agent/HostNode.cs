using System.Collections.Immutable;
using System.Security.Cryptography;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Checks;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Api.Consul.State;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>The agent's own node as one caller sees it. The permissions are those that the catalog requires.</summary>
internal sealed class HostNode(
    string name,
    HostStore host,
    HostWriter writer,
    Registrant caller,
    TokenRights rights,
    CancellationToken aborted
) : IClientNode
{
    private readonly HostState _state = host.Current;

    public string Name => name;

    public IEnumerable<HealthCheck> Checks => Describe(_state.Checks.Values.Select(check => check.Record));

    public IEnumerable<CatalogService> Services => AllServices.Where(CanRead);

    private IEnumerable<CatalogService> AllServices => _state.Services.Values.Select(service => service.Record);

    public IEnumerable<HealthCheck> ChecksOf(string serviceId) => Describe(_state.ChecksOf(serviceId));

    public IEnumerable<CatalogService> ServicesNamed(string serviceName) =>
        AllServices.Where(service => service.Name == serviceName && CanRead(service));

    public CatalogService? FindService(string id, Access access = Access.Read) => Demand(_state, id, access);

    public CatalogCheck? FindCheck(string id) => _state.FindCheck(id)?.Record;

    public CheckStatus StatusOf(CatalogService service) =>
        _state
            .ChecksOf("")
            .Concat(_state.ChecksOf(service.Id))
            .Select(check => check.Status)
            .DefaultIfEmpty(CheckStatus.Passing)
            .Max();

    public async Task<bool> WaitForChangeAsync(CatalogService service, TimeSpan wait)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(aborted);
        timeout.CancelAfter(wait);
        var known = Hash(service);
        var state = _state;
        while (state.FindService(service.Id) is { } now && Hash(now.Record).SequenceEqual(known))
        {
            await host.WaitForChangeAsync(state)
                .WaitAsync(timeout.Token)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            aborted.ThrowIfCancellationRequested();
            if (timeout.IsCancellationRequested)
            {
                return false;
            }

            state = host.Current;
        }

        return true;

        // Each waiting query keeps this, and a service may take megabytes.
        static byte[] Hash(CatalogService service) => SHA256.HashData(ServiceConverter.Format(service));
    }

    public Task RegisterAsync(CatalogService? service, ImmutableArray<CatalogCheck> checks, bool replacesChecks = false)
    {
        var registration = new EntryRegistration(service, [.. checks], replacesChecks);
        return writer.WriteAsync(CatalogWrite.Register(registration, caller), Change, aborted);

        HostState Change(HostState state)
        {
            if (service is not null)
            {
                rights.Demand(AclResource.Service, service.Name, Access.Write);
                Demand(state, service.Id, Access.Write);
            }

            foreach (var check in checks)
            {
                CheckRegistration.RejectLeaseId(check.Id);
                DemandWrite(state, check);
                DemandWrite(state, state.FindCheck(check.Id)?.Record);
            }

            return state.Register(registration, caller, host.Now);
        }
    }

    public Task RemoveServiceAsync(string id) =>
        writer.WriteAsync(
            CatalogWrite.Deregister(name, serviceId: id, checkId: "", caller),
            state => Demand(state, id, Access.Write) is null ? state : state.RemoveService(id),
            aborted
        );

    public Task RemoveCheckAsync(string id) =>
        writer.WriteAsync(
            CatalogWrite.Deregister(name, serviceId: "", checkId: id, caller),
            state => DemandWrite(state, state.FindCheck(id)?.Record) is null ? state : state.RemoveCheck(id),
            aborted
        );

    public async Task UpdateCheckAsync(string id, CheckStatus status, string output)
    {
        CatalogCheck? before = null;
        host.Update(state =>
        {
            before = DemandWrite(state, state.FindCheck(id)?.Record);
            return state.WithResult(id, new ProbeResult(status, output), host.Now);
        });
        if (before?.Status != status)
        {
            await writer.FlushAsync(aborted);
        }
    }

    private bool CanRead(CatalogService service) => rights.Allows(AclResource.Service, service.Name);

    private IEnumerable<HealthCheck> Describe(IEnumerable<CatalogCheck> checks) =>
        from check in checks
        let service = _state.FindService(check.ServiceId)?.Record
        where service is null ? rights.Allows(AclResource.Node, name) : CanRead(service)
        let record = check with
        {
            Node = name,
            ServiceName = service?.Name ?? "",
        }
        select HealthCheck.From(new(record, CreateRevision: 0, ModRevision: 0), service?.Tags ?? []);

    /// <summary>Returns a service after checking the access to it. A missing one needs no permission.</summary>
    private CatalogService? Demand(HostState state, string serviceId, Access access)
    {
        var service = state.FindService(serviceId)?.Record;
        if (service is not null)
        {
            rights.Demand(AclResource.Service, service.Name, access);
        }

        return service;
    }

    /// <summary>Returns a check after checking that the caller may write it. Null needs no permission.</summary>
    private CatalogCheck? DemandWrite(HostState state, CatalogCheck? check)
    {
        if (check is null)
        {
            return null;
        }

        Demand(state, check.ServiceId, Access.Write);
        if (check.ServiceId.Length == 0 || HostState.KeyOf(check.Id) == CatalogCheck.NodeMaintenance)
        {
            rights.Demand(AclResource.Node, name, Access.Write);
        }

        return check;
    }
}
