using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Client;

namespace PaxosStore.Embedded;

/// <summary>A real store for a test, on free loopback ports. Disposing it deletes its data.</summary>
public sealed class TemporaryStore : IAsyncDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("paxosstore-");
    private readonly List<LocalMember> _members = [];
    private readonly ReservedPorts _ports = new();
    private EmbeddedOptions[] _options = [];
    private PaxosStoreClient? _client;

    private TemporaryStore() { }

    /// <summary>A client that calls all members directly. The store disposes it.</summary>
    public PaxosStoreClient Client => _client!;

    /// <summary>The members' URLs, for another <see cref="PaxosStoreClient"/> or any etcd client.</summary>
    public IReadOnlyList<string> Endpoints { get; private set; } = [];

    /// <summary>The URL of the first member.</summary>
    public string Endpoint => Endpoints[0];

    /// <summary>Starts an empty store of one member, and waits until it serves requests.</summary>
    public static Task<TemporaryStore> StartAsync(
        Action<EmbeddedOptions>? configure = null,
        CancellationToken cancellationToken = default
    ) => StartAsync(members: 1, configure, cancellationToken);

    /// <summary>Starts an empty store, and waits until all members serve requests.</summary>
    /// <param name="members">The number of members. Three tolerate the stop of one.</param>
    /// <param name="configure">Changes the options. It runs once for each member.</param>
    /// <param name="cancellationToken">Cancels the start.</param>
    public static async Task<TemporaryStore> StartAsync(
        int members,
        Action<EmbeddedOptions>? configure = null,
        CancellationToken cancellationToken = default
    )
    {
        ArgumentOutOfRangeException.ThrowIfNegativeOrZero(members);
        var store = new TemporaryStore();
        try
        {
            await Task.Run(() => store.RunAsync(members, configure, cancellationToken), cancellationToken)
                .ConfigureAwait(false);
            return store;
        }
        catch
        {
            await store.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Stops a member and keeps its data. A leader hands over first.</summary>
    /// <param name="index">The member's position in <see cref="Endpoints"/>.</param>
    public Task StopMemberAsync(int index) => _members[index].DisposeAsync().AsTask();

    /// <summary>Stops a member if it runs, and starts it again. The task does not wait for a majority.</summary>
    /// <param name="index">The member's position in <see cref="Endpoints"/>.</param>
    public async Task RestartMemberAsync(int index)
    {
        await StopMemberAsync(index).ConfigureAwait(false);
        _members[index] = await Task.Run(() => StartMember(_options[index])).ConfigureAwait(false);
        await _members[index].Listening.ConfigureAwait(false);
    }

    /// <summary>Stops the store and deletes its data.</summary>
    public async ValueTask DisposeAsync()
    {
        _client?.Dispose();
        await Task.WhenAll(_members.Select(member => member.DisposeAsync().AsTask())).ConfigureAwait(false);
        _ports.Dispose();
        if (Directory.Exists(_directory.FullName))
        {
            _directory.Delete(recursive: true);
        }
    }

    private static LocalMember StartMember(EmbeddedOptions options) =>
        new(options, NullLoggerFactory.Instance, meters: null, databases: null, buckets: null);

    private EmbeddedOptions[] CreateOptions(int count)
    {
        var all = new EmbeddedOptions[count];
        for (var i = 0; i < count; i++)
        {
            var name = $"m{i}";
            all[i] = new EmbeddedOptions
            {
                Name = name,
                DataDirectory = _directory.CreateSubdirectory(name).FullName,
                ListenPeerUrl = $"http://127.0.0.1:{_ports.Take()}",
                ListenClientUrl = $"http://127.0.0.1:{_ports.Take()}",
            };
        }

        return all;
    }

    private async Task RunAsync(int count, Action<EmbeddedOptions>? configure, CancellationToken cancellationToken)
    {
        _options = CreateOptions(count);
        Array.ForEach(_options, options => configure?.Invoke(options));
        Endpoints = [.. _options.Select(options => options.ListenClientUrl ?? "")];
        foreach (var options in _options)
        {
            foreach (var peer in _options)
            {
                options.Members.TryAdd(peer.Name, peer.ListenPeerUrl ?? "");
            }

            _members.Add(StartMember(options));
        }

        _client = LocalMember.CreateClient(_members, NullLoggerFactory.Instance);
        await Task.WhenAll(_members.Select(member => member.Listening)).WaitAsync(cancellationToken);
        var failed = Task.WhenAny(_members.Select(member => member.Failed)).Unwrap();
        await Task.WhenAny(Task.WhenAll(_members.Select(member => member.Ready)), failed).WaitAsync(cancellationToken);
        if (failed.IsCompleted)
        {
            throw new InvalidOperationException($"The temporary store failed to start: {await failed}");
        }
    }
}
