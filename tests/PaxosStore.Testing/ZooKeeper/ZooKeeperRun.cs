using PaxosStore.Testing.Differential;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Testing;

/// <summary>
/// Runs the same random three-client scenario against ZooKeeper and PaxosStore. The clients take turns, so both servers
/// see the same request order. Finally, an administrator compares and deletes the whole tree.
/// </summary>
public sealed class ZooKeeperRun : IDisposable
{
    /// <summary>The superuser credentials that both servers must accept.</summary>
    public const string Super = "super:secret";

    private const int Clients = 3;
    private const int Administrator = Clients;
    private const int Steps = 80;

    private readonly ZooKeeperSide _reference;
    private readonly ZooKeeperSide _paxosStore;
    private readonly ZooKeeperGenerator _generator;
    private readonly Report _report;
    private readonly Random _random;
    private readonly string _root;
    private readonly SortedSet<int> _connected = [];

    public ZooKeeperRun(int realPort, int ourPort, int seed, Report report)
    {
        _report = report;
        _reference = new(realPort, isReal: true);
        _paxosStore = new(ourPort, isReal: false);
        _random = new Random(seed);
        _root = $"/r{seed}";
        _generator = new ZooKeeperGenerator(_random, _root, hasQuota: seed % 4 == 0);
    }

    /// <summary>Gets the messages that ZooKeeper sent in response to the random requests.</summary>
    public List<ZkMessage> Seen { get; } = [];

    /// <summary>
    /// Runs the scenario. Returns the transcript up to the first difference, or null if there is no difference.
    /// </summary>
    public async Task<string?> CompareAsync()
    {
        for (var client = 0; client <= Administrator; client++)
        {
            await ConnectAsync(client, resume: false);
        }

        foreach (var request in _generator.Begin().Prepend(Auth(Super)))
        {
            await RunOnBothServersAsync(side => side.SendAsync(Administrator, [request]));
        }

        for (var step = 0; step < Steps; step++)
        {
            await StepAsync(_random.Next(Clients));
        }

        await RunOnBothServersAsync(side => RemoveAsync(side, $"/zookeeper/quota{_root}"));
        await RunOnBothServersAsync(side => RemoveAsync(side, _root));
        for (var client = 0; client <= Administrator; client++)
        {
            if (!_connected.Contains(client))
            {
                await ConnectAsync(client, resume: true);
            }

            await CloseAsync(client, []);
        }

        var same = _reference.Lines.Zip(_paxosStore.Lines).TakeWhile(pair => pair.First == pair.Second).Count();
        if (same == _reference.Lines.Count && same == _paxosStore.Lines.Count)
        {
            return null;
        }

        return string.Join(
            '\n',
            _reference
                .Lines.Take(same)
                .Concat(_reference.Lines.Skip(same).Take(1).Select(line => $"real: {line}"))
                .Concat(_paxosStore.Lines.Skip(same).Take(1).Select(line => $"ours: {line}"))
        );
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _reference.Dispose();
        _paxosStore.Dispose();
    }

    private static async Task RemoveAsync(ZooKeeperSide side, string path)
    {
        await side.SendAsync(Administrator, [GetData(path), GetAcl(path), GetChildren(path)]);
        foreach (var name in (((ZkReply)side.Received[^1]).Names ?? []).Order(StringComparer.Ordinal))
        {
            await RemoveAsync(side, $"{path}/{name}");
        }

        await side.SendAsync(Administrator, [Delete(path)]);
    }

    private async Task StepAsync(int client)
    {
        switch (_connected.Contains(client), _random.Next(100))
        {
            case (false, < 10):
                await RunOnBothServersAsync(side =>
                    side.TryResumeAsync(side[client].Session with { Password = new byte[16] })
                );
                break;
            case (false, _) or (true, < 2):
                await ConnectAsync(client, resume: true);
                var rewatch = _generator.Rewatch(client);
                await SendAsync(client, side => [rewatch(side[client].LastZxid)]);
                break;
            case (true, < 6):
                // The events that the client has not read yet get lost with the connection.
                _reference[client].Dispose();
                _paxosStore[client].Dispose();
                _connected.Remove(client);
                break;
            case (true, < 7):
                var auth = Auth("ann:1", _generator.Pick("world", "x509", "nothing"));
                await SendAsync(client, _ => [auth]);
                await RunOnBothServersAsync(side => side.ExpectCloseAsync(side[client]));
                _connected.Remove(client);
                break;
            case (true, < 10):
                await CloseAsync(client, _generator.Burst(client).ToList());
                await ConnectAsync(client, resume: false);
                break;
            default:
                var burst = _generator.Burst(client).ToList();
                await SendAsync(client, _ => burst);
                break;
        }
    }

    private async Task SendAsync(int client, Func<ZooKeeperSide, List<ZkRequest>> requests)
    {
        await RunOnBothServersAsync(side => side.SendAsync(client, requests(side)));
        Seen.AddRange(_reference.Received);
        foreach (var reply in _reference.Received.OfType<ZkReply>())
        {
            _generator.Learn(reply);
            _report.Begin("ZooKeeper");
        }
    }

    private Task ConnectAsync(int client, bool resume)
    {
        var timeout = _generator.Pick(30_000, 33_333, int.MaxValue);
        var oldIsOpen = !_connected.Add(client);
        return RunOnBothServersAsync(side => side.ConnectAsync(client, timeout, resume, oldIsOpen));
    }

    private async Task CloseAsync(int client, List<ZkRequest> before)
    {
        await CollectEventsAsync(sessionEnded: false);
        await RunOnBothServersAsync(side => side.SendAsync(client, [.. before, CloseSession()], sessionEnded: true));
        await RunOnBothServersAsync(side => side.ExpectCloseAsync(side[client]));
        await RunOnBothServersAsync(side => side.TryResumeAsync(side[client].Session));
        _connected.Remove(client);
        await CollectEventsAsync(sessionEnded: true);
    }

    private async Task CollectEventsAsync(bool sessionEnded)
    {
        foreach (var client in _connected)
        {
            await RunOnBothServersAsync(side => side.SendAsync(client, [Sync()], sessionEnded));
        }
    }

    private Task RunOnBothServersAsync(Func<ZooKeeperSide, Task> step) =>
        Task.WhenAll(RunOnServerAsync(_reference, step), RunOnServerAsync(_paxosStore, step));

    private async Task RunOnServerAsync(ZooKeeperSide side, Func<ZooKeeperSide, Task> step)
    {
        try
        {
            await step(side);
        }
        catch (Exception e) when (e is IOException or InvalidDataException or TimeoutException)
        {
            var who = side == _paxosStore ? "The store" : "ZooKeeper";
            throw new InvalidOperationException(
                $"{who} broke the protocol below {_root}, after:\n{string.Join('\n', side.Lines.TakeLast(10))}",
                e
            );
        }
    }
}
