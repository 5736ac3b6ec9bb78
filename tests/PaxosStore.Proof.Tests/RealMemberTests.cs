using System.Collections.Concurrent;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Node;
using PaxosStore.Simulator;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Proof.Tests;

/// <summary>The compiled rules judge a trace of real members, with their actors, connections and journals.</summary>
public sealed class RealMemberTests : IDisposable
{
    private static readonly string[] Names = ["a", "b", "c"];

    private readonly Dictionary<string, FaultyLink> _links = [];
    private readonly Recorder _trace = new();

    public void Dispose()
    {
        foreach (var link in _links.Values)
        {
            link.Dispose();
        }
    }

    /// <summary>It also shows that the proof is not empty: its rules let a cluster write, read and change.</summary>
    [Fact]
    public async Task The_rules_allow_a_run_with_a_cut_link_a_restart_and_a_removal()
    {
        await using (var cluster = new InProcessCluster("snapshot-count = 40"))
        {
            await BootstrapAsync(cluster);
            await WriteAndReadAsync(cluster, Names);

            var deaf = await cluster.LeaderAsync();
            _links[deaf].IsCut = true;
            await WriteAndReadAsync(cluster, [.. Names.Except([deaf])]);
            _links[deaf].IsCut = false;
            _links[deaf].Reset();
            await WriteAndReadAsync(cluster, Names);

            var stopped = await cluster.LeaderAsync();
            await cluster.StopAsync(stopped);
            await WriteAndReadAsync(cluster, [.. Names.Except([stopped])]);
            Start(cluster, stopped);
            await cluster.VotesAsync(stopped, Names.Length);
            await WriteAndReadAsync(cluster, Names);

            var removed = cluster["c"].Store.Status.MemberId;
            await Poll.RetryAsync(
                () => cluster["a"].Admin.RemoveMemberAsync(removed, cluster.End).AsTask(),
                error => error is Kv.Primitives.KvException && cluster["a"].Store.Status.Members.Count == Names.Length
            );
            await WriteAndReadAsync(cluster, ["a", "b"]);
        }

        var bridge = new Bridge();
        _trace.Replay(bridge);

        Assert.True(bridge.Steps.Count(step => step.is_Lead) >= 3, "Too few leaders.");
        Assert.Contains(bridge.Steps, step => step.is_Apply && step.dtor_value.is_Change);
        Assert.Contains(bridge.Steps, step => step.is_Answer);
    }

    private Task WriteAndReadAsync(InProcessCluster cluster, string[] names) =>
        Task.WhenAll(
            names.Select(async name =>
            {
                for (var i = 0; i < 20; i++)
                {
                    await cluster.PutAsync(name, name, $"{i}");
                    var call = new object();
                    _trace.OnReadCalled(call);
                    var view = await Poll.RetryAsync(
                        () => cluster[name].Store.ReadAsync(ReadConsistency.Linearizable, cluster.End).AsTask(),
                        error => error is Kv.Primitives.KvException
                    );
                    _trace.OnReadAnswered(call, new Slot(view.AppliedSlot));
                }
            })
        );

    private async Task BootstrapAsync(InProcessCluster cluster)
    {
        foreach (var name in Names)
        {
            _links[name] = new FaultyLink(new Uri(cluster.PeerUrl(name)));
            cluster.SetPeerUrl(name, MemberSettings.FormatUrl(_links[name].Url));
        }

        foreach (var name in Names)
        {
            Start(cluster, name);
        }

        await Task.WhenAll(Names.Select(name => cluster.VotesAsync(name, Names.Length)));
    }

    private void Start(InProcessCluster cluster, string name) =>
        cluster.Start(name, Names, adjust: settings =>
            settings with
            {
                ListenPeerUrl = _links[name].Server,
                Observer = _trace,
            }
        );

    /// <summary>Puts the events of all members in one order, in which each cause precedes its effects.</summary>
    private sealed class Recorder : IRunObserver
    {
        private readonly ConcurrentQueue<Action<IRunObserver>> _events = new();

        public void OnSent(MemberId sender, Role role, IReadOnlyList<Outgoing> messages)
        {
            // A role reuses its list in the next step.
            Outgoing[] copy = [.. messages];
            _events.Enqueue(observer => observer.OnSent(sender, role, copy));
        }

        public void OnApplied(ChosenValue chosen) => _events.Enqueue(observer => observer.OnApplied(chosen));

        public void OnReadCalled(object call) => _events.Enqueue(observer => observer.OnReadCalled(call));

        public void OnReadAnswered(object call, Slot applied) =>
            _events.Enqueue(observer => observer.OnReadAnswered(call, applied));

        public void Replay(IRunObserver observer)
        {
            foreach (var replay in _events)
            {
                replay(observer);
            }
        }
    }
}
