namespace PaxosStore.TestKit;

/// <summary>Injects faults into an application's nodes and into its store.</summary>
public sealed class ApplicationConductor : Conductor
{
    private readonly ApplicationSpec _spec;

    internal ApplicationConductor(ApplicationSpec spec)
        : base(spec) => _spec = spec;

    /// <summary>
    /// Holds back all data between some nodes and the store, so their requests time out and their leases expire. Their
    /// links to other nodes stay. The cut outlasts a restart of the node.
    /// </summary>
    public Task CutOffFromStoreAsync(params IReadOnlyList<RoleName> nodes) =>
        SetStoreLinksAsync($"cuts {string.Join(", ", nodes)} off from the store", nodes, isCut: true);

    /// <summary>Ends a <see cref="CutOffFromStoreAsync"/>. As with TCP, delayed requests may arrive now.</summary>
    public Task ReconnectToStoreAsync(params IReadOnlyList<RoleName> nodes) =>
        SetStoreLinksAsync($"reconnects {string.Join(", ", nodes)} to the store", nodes, isCut: false);

    /// <summary>Stops the store and keeps its data.</summary>
    public Task StopStoreAsync() => InjectAsync("stops the store", [], () => _spec.TemporaryStore.StopMemberAsync(0));

    /// <summary>Starts the store again with its data, and waits until it serves. A running store restarts.</summary>
    public Task StartStoreAsync() => InjectAsync("starts the store", [], async () =>
        {
            await _spec.TemporaryStore.RestartMemberAsync(0);
            await _spec.TemporaryStore.Client.Members.ListAsync();
        });

    private Task SetStoreLinksAsync(string story, IReadOnlyList<RoleName> nodes, bool isCut)
    {
        ArgumentOutOfRangeException.ThrowIfZero(nodes.Count, nameof(nodes));
        return InjectAsync(story, [.. nodes], () =>
        {
            foreach (var node in nodes)
            {
                _spec.NodeOf(node).StoreGate.Set(isOpen: !isCut);
            }

            return Task.CompletedTask;
        });
    }
}
