using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.State;

/// <summary>
/// Vouches for this member's host, as an agent does for its own. The programs of that host use the member's node.
/// Without a lease, their services would stay healthy after the host's death, and their locks would stay held.
/// </summary>
/// <remarks>
/// The lease is the node's <c>serfHealth</c>. Unlike an agent's it is an ordinary TTL check, because the store still
/// runs the node's other checks. It begins when the node is first stored, so an unused API writes nothing to the log.
/// When a member is removed, its host may live on. The other members then release the lease: it passes without a TTL,
/// as on any host without an agent. Deleting it would end the node's sessions.
/// </remarks>
internal sealed class MemberLease(IKvStore store, ConsulOptions options, TimeProvider time, ILogger<MemberLease> logger)
    : BackgroundService
{
    private const string DefinitionStart = "{\"Member\":";

    private static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan LeaderPollInterval = TimeSpan.FromMilliseconds(100);

    // Of two concurrent takeovers, the slower one would remove what programs have registered after the faster one.
    private readonly SemaphoreSlim _takeover = new(1);
    private readonly LogThrottle _logThrottle = new(time);

    // The members and the restore for which no lease is left to release. The search reads all nodes.
    private string? _searched;

    public override void Dispose()
    {
        base.Dispose();
        _takeover.Dispose();
    }

    internal static bool Is(CatalogCheck check) =>
        check is { Id: CatalogCheck.NodeAlive, Kind: CheckKind.Ttl }
        && check.Definition.StartsWith(DefinitionStart, StringComparison.Ordinal);

    /// <summary>
    /// Runs a client's write to a node. If that is this host's node, the write has a running lease when it returns,
    /// because the host may die before the next renewal.
    /// </summary>
    internal async Task<KvResult> CoverAsync(string node, Func<ValueTask<KvResult>> write, CancellationToken aborted)
    {
        if (FindLocalMembers().Find(member => ConsulNames.AreEqual(member.Name, node)) is not { } owner)
        {
            return await write();
        }

        if (FindLease(store.View, node) is { Status: CheckStatus.Critical } lease && Is(lease))
        {
            await RenewAsync(owner, aborted);
        }

        var result = await write();
        if (FindLease(store.View, node) is null)
        {
            await TryRenewAsync(owner, aborted);
        }

        return result;
    }

    /// <summary>
    /// Takes a request from a host as proof that it lives. If its member was down before the removal, the lease has
    /// ended, and the host's services would stay critical for good although their heartbeats succeed.
    /// </summary>
    internal Task NoteAliveAsync(string node, CancellationToken aborted) =>
        FindLease(store.View, node) is { } lease && IsAbandoned(lease)
            ? TryAsync(node, () => ReleaseAsync(node, aborted))
            : Task.CompletedTask;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            if (!store.HasState || store.Status.LeaderId == 0)
            {
                await Task.Delay(LeaderPollInterval, time, stoppingToken);
                continue;
            }

            var catalog = new CatalogView(store.View);
            var used = FindLocalMembers().Where(member => catalog.Node(member.Name) is not null);
            await Task.WhenAll(used.Select(member => TryRenewAsync(member, stoppingToken)));
            if (catalog.Nodes.Any())
            {
                await ReleaseAbandonedAsync(stoppingToken);
            }

            await Task.Delay(RenewalInterval, time, stoppingToken);
        }
    }

    private static CatalogCheck? FindLease(KvView view, string node) =>
        new CatalogView(view).Check(node, CatalogCheck.NodeAlive)?.Record;

    /// <summary>
    /// Returns this member and the others at its address. The programs of one host share one node, and must not lose
    /// their locks while any member of that host runs.
    /// </summary>
    private List<MemberInfo> FindLocalMembers()
    {
        if (!options.RunsChecks || !store.HasState)
        {
            return [];
        }

        var status = store.Status;
        var named = status.Members.Where(member => member.Name.Length > 0).ToList();
        var self = named.Find(member => member.Id == status.MemberId);
        string[] addresses = self is null ? [] : [options.Address, ServerEntries.AddressOf(self)];
        return named.FindAll(member => addresses.Contains(ServerEntries.AddressOf(member)));
    }

    private static CatalogCheck CreateLease(string node, string owner) =>
        AgentLease.Create(node) with
        {
            Kind = CheckKind.Ttl,
            Definition = $"{DefinitionStart}\"{owner}\"}}",
        };

    private bool IsAbandoned(CatalogCheck lease) =>
        Is(lease)
        && lease.Ttl > TimeSpan.Zero
        && !store.Status.Members.Any(member => ConsulNames.AreEqual(member.Name, lease.Node));

    /// <summary>A lease that has already ended stays so, because the services of a dead host must not return.</summary>
    private async Task ReleaseAbandonedAsync(CancellationToken cancellation)
    {
        var state = $"{store.View.Cluster.RestoreId} {string.Join(' ', store.Status.Members.Select(m => m.Name))}";
        if (state != _searched && await TryAsync("of a removed member", ReleaseAllAsync))
        {
            _searched = state;
        }

        async Task ReleaseAllAsync()
        {
            var view = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
            var abandoned = new CatalogView(view).NodesWhere(node =>
                FindLease(view, node.Name) is { Status: CheckStatus.Passing } lease && IsAbandoned(lease)
            );
            await Task.WhenAll(abandoned.Select(node => ReleaseAsync(node.Record.Name, cancellation)));
        }
    }

    private async Task ReleaseAsync(string name, CancellationToken cancellation)
    {
        // A full store takes only the renewal, which keeps the host's services until the next attempt.
        var released = CreateLease(name, owner: "") with { Ttl = TimeSpan.Zero };
        await ExecuteAsync(RenewalOf(released), cancellation);
        if (new CatalogView(store.View).Node(name)?.Record is { } node)
        {
            await ExecuteAsync(RegistrationOf(node, released), cancellation);
        }
    }

    private static CheckStatusCommand RenewalOf(CatalogCheck lease) =>
        new(lease.Node, lease.Id, lease.Status, lease.Output, Definition: 0);

    private static CatalogRegisterCommand RegistrationOf(CatalogNode node, CatalogCheck lease) =>
        new(node, KeepsNode: true, Service: null, [lease], KeepsStatus: false, ReplacesChecks: false);

    private Task<bool> TryRenewAsync(MemberInfo owner, CancellationToken cancellation) =>
        TryAsync(owner.Name, () => RenewAsync(owner, cancellation));

    private async Task<bool> TryAsync(string node, Func<Task> renew)
    {
        try
        {
            await renew();
            return true;
        }
        catch (KvException e)
        {
            // The next renewal tries again. A client's write has succeeded all the same.
            if (_logThrottle.ShouldLog(node))
            {
                logger.NodeLeaseNotRenewed(node, e.Code);
            }

            return false;
        }
    }

    private async Task RenewAsync(MemberInfo owner, CancellationToken cancellation)
    {
        // A member that has lost its data directory returns with another ID.
        var own = CreateLease(owner.Name, $"{owner.Id:x}");
        var stored = FindLease(await store.ReadAsync(ReadConsistency.Linearizable, cancellation), owner.Name);

        // A lease that still runs under another ID comes from a restore, which must keep the node's services. Renew it
        // before its owner changes, because a full store takes only the renewal.
        if (stored is not null && Is(stored) && (stored.Definition == own.Definition || stored.Status == own.Status))
        {
            await ExecuteAsync(RenewalOf(own), cancellation);
        }

        if (NeedsTakeover(stored, own))
        {
            await TakeOverAsync(own, cancellation);
        }
    }

    private static bool NeedsTakeover(CatalogCheck? stored, CatalogCheck own) =>
        stored is null || (!stored.IsAgentLease() && stored.Definition != own.Definition);

    private async Task TakeOverAsync(CatalogCheck own, CancellationToken cancellation)
    {
        await _takeover.WaitAsync(cancellation);
        try
        {
            var catalog = new CatalogView(store.View);
            var stored = catalog.Check(own.Node, own.Id)?.Record;
            if (catalog.Node(own.Node)?.Record is not { } node || !NeedsTakeover(stored, own))
            {
                return;
            }

            if (stored is { Status: CheckStatus.Critical } && Is(stored))
            {
                await HostOwnership.ClearNodeAsync(catalog, stored, command => ExecuteAsync(command, cancellation));
            }

            await ExecuteAsync(RegistrationOf(node, own), cancellation);
        }
        finally
        {
            _takeover.Release();
        }
    }

    private async Task ExecuteAsync(KvCommand command, CancellationToken cancellation) =>
        await store.ExecuteAsync(command with { Caller = Caller.Member }, cancellation);
}
