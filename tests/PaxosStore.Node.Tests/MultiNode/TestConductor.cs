using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Configuration;
using Akka.Remote;
using Akka.Remote.Transport;
using Microsoft.Extensions.Logging.Testing;
using PaxosStore.Testing.Processes;
using Direction = Akka.Remote.Transport.ThrottleTransportAdapter.Direction;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>
/// Runs a scenario. It starts every role as an ActorSystem with real remoting, runs the scenario's script once for each
/// role in parallel, and cuts links, slows them down and stops roles on request. All roles run in one process. Unlike
/// in Akka's kit, the script of a role goes on after <see cref="ExitAsync"/>.
/// </summary>
public sealed class TestConductor : IAsyncDisposable
{
    private readonly MultiNodeConfig _config;
    private readonly string _root = Directory.CreateTempSubdirectory("paxosstore-multinode-").FullName;
    private readonly Dictionary<RoleName, int> _ports;
    private readonly ConcurrentDictionary<RoleName, PaxosNode> _nodes = new();
    private readonly ConcurrentDictionary<RoleName, FakeLogger> _logs = new();
    private readonly ConcurrentDictionary<string, Barrier> _barriers = new();
    private readonly ConcurrentDictionary<string, Lazy<Task<RoleName>>> _leaders = new();
    private readonly CancellationTokenSource _end = new();

    private TestConductor(MultiNodeConfig config)
    {
        _config = config;
        _ports = config.Members.ToDictionary(r => r, _ => FreePorts.One());
    }

    /// <summary>Cancelled when the scenario has ended or failed.</summary>
    public CancellationToken End => _end.Token;

    /// <summary>
    /// Waits until every member serves and votes, then runs the script for each role. Until then, the cluster
    /// tolerates no partition. The scenario fails as soon as one role fails.
    /// </summary>
    public static async Task RunAsync(MultiNodeConfig config, Func<MultiNode, Task> script, int limitSeconds = 90)
    {
        await using var conductor = new TestConductor(config);
        foreach (var role in config.Members)
        {
            conductor.StartMember(role);
        }

        conductor._end.CancelAfter(TimeSpan.FromSeconds(limitSeconds));
        var everyMemberVotes = conductor.EventuallyAsync("every member votes", () =>
            conductor._nodes.Values.All(n => n.Ready.IsCompleted && !n.Store.Status.LacksVote)
        );
        var failures = new ConcurrentQueue<Exception>();
        await Task.WhenAll(
            config.Members.Select(role =>
                Task.Run(async () =>
                {
                    try
                    {
                        await everyMemberVotes;
                        await script(new MultiNode(conductor, role));
                    }
                    catch (Exception e)
                    {
                        failures.Enqueue(new InvalidOperationException($"role {role}: {e.Message}", e));
                        await conductor._end.CancelAsync();
                    }
                })
            )
        );
        if (failures.TryDequeue(out var first))
        {
            throw new InvalidOperationException($"{first.Message}; member logs:\n{conductor.CollectLogs()}", first);
        }
    }

    /// <summary>Returns the node of a role.</summary>
    public PaxosNode Node(RoleName role) => _nodes[role];

    /// <summary>Returns the actor system of a role.</summary>
    public ActorSystem System(RoleName role) => _nodes[role].System;

    /// <summary>
    /// Waits until all running members agree on a leader. Every role gets the same answer for the same label.
    /// </summary>
    public Task<RoleName> LeaderAsync(string label, params RoleName[] among) =>
        _leaders
            .GetOrAdd(label, _ => new Lazy<Task<RoleName>>(async () =>
            {
                var asked = among.Length > 0 ? among : [.. _config.Members];
                var leader = 0UL;
                await EventuallyAsync($"a leader ({label})", () =>
                {
                    var statuses = asked.Where(_nodes.ContainsKey).Select(r => _nodes[r].Store.Status).ToArray();
                    leader = statuses[0].LeaderId;
                    return leader != 0
                        && statuses.All(s => s.LeaderId == leader)
                        && statuses.Any(s => s.MemberId == leader);
                });
                return asked.First(r => _nodes.TryGetValue(r, out var node) && node.Store.Status.MemberId == leader);
            }))
            .Value;

    /// <summary>Waits until the condition holds.</summary>
    public Task EventuallyAsync(string what, Func<bool> holds) => Poll.UntilAsync(what, () =>
        {
            // Another member may have failed the scenario.
            End.ThrowIfCancellationRequested();
            return Fleet.Holds(holds);
        });

    /// <summary>Limits the throughput of a link.</summary>
    public Task ThrottleAsync(RoleName node, RoleName target, Direction direction, double bytesPerSecond) =>
        SetLinkAsync(node, target, direction, new TokenBucket((int)bytesPerSecond, bytesPerSecond, 0, 0));

    /// <summary>Drops everything on a link, in a direction as seen from <paramref name="node"/>.</summary>
    public Task BlackholeAsync(RoleName node, RoleName target, Direction direction) =>
        SetLinkAsync(node, target, direction, Blackhole.Instance);

    /// <summary>Restores a link.</summary>
    public Task PassThroughAsync(RoleName node, RoleName target, Direction direction) =>
        SetLinkAsync(node, target, direction, Unthrottled.Instance);

    /// <summary>Stops a role's ActorSystem abruptly. Its disk keeps its content.</summary>
    public async Task ExitAsync(RoleName role)
    {
        if (_nodes.TryRemove(role, out var node))
        {
            await node.DisposeAsync();
        }
    }

    /// <summary>Starts a role again with its old address and directory.</summary>
    public void StartNewSystem(RoleName role) => StartMember(role);

    /// <summary>Waits until all roles have reached this point.</summary>
    public async Task EnterBarrierAsync(string name)
    {
        var barrier = _barriers.GetOrAdd(name, _ => new Barrier());
        if (Interlocked.Increment(ref barrier.Arrived) == _config.Members.Count)
        {
            barrier.Open.SetResult();
        }

        await barrier.Open.Task.WaitAsync(TimeSpan.FromSeconds(60), End);
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync();
        await Task.WhenAll(_nodes.Values.Select(n => n.DisposeAsync().AsTask()));
        _end.Dispose();
        Directory.Delete(_root, recursive: true);
    }

    private string CollectLogs() =>
        string.Join('\n', _logs.SelectMany(log => log.Value.Lines().Select(line => $"{log.Key}: {line}")));

    private void StartMember(RoleName role)
    {
        var url = $"http://127.0.0.1:{_ports[role]}";
        var settings = NodeSettings.FromConfig(
            ConfigurationFactory.ParseString(
                $$"""
                akka.loglevel = OFF
                paxosstore {
                  {{_config.CommonConfig}}
                  name = "{{role}}"
                  data-dir = "{{Path.Combine(_root, role.Name)}}"
                  listen-peer-urls = "{{url}}"
                  initial-advertise-peer-urls = "{{url}}"
                  initial-cluster = "{{string.Join(
                    ',',
                    _config.Members.Select(r => $"{r}=http://127.0.0.1:{_ports[r]}")
                )}}"
                }
                """
            )
        );
        _nodes[role] = PaxosNode.Start(settings, _logs.GetOrAdd(role, _ => new FakeLogger()), throttler: true);
    }

    /// <summary>Sets the mode at both ends, because either may have opened the connection.</summary>
    private async Task SetLinkAsync(RoleName node, RoleName target, Direction direction, ThrottleMode mode)
    {
        var mirrored = direction switch
        {
            Direction.Send => Direction.Receive,
            Direction.Receive => Direction.Send,
            var both => both,
        };
        await SetAsync(node, target, direction, mode);
        await SetAsync(target, node, mirrored, mode);
    }

    private async Task SetAsync(RoleName at, RoleName towards, Direction direction, ThrottleMode mode)
    {
        var transport = ((RemoteActorRefProvider)((ExtendedActorSystem)System(at)).Provider).Transport;
        var address = MultiNodeConfig.AddressOf(System(towards));
        var done = await transport.ManagementCommand(new SetThrottle(address, direction, mode));
        if (!done)
        {
            throw new InvalidOperationException("the throttler refused");
        }
    }

    private sealed class Barrier
    {
        public int Arrived;

        public TaskCompletionSource Open { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
