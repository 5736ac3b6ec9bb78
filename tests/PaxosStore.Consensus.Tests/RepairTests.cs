using System.Text;

namespace PaxosStore.Consensus.Tests;

/// <summary>Tests clusters in which journals have lost writes, or may have.</summary>
public class RepairTests
{
    [Fact]
    public void A_write_survives_damage_to_the_last_record_of_one_of_its_two_voters()
    {
        var cluster = new Cluster(3);
        cluster.Stop(3);
        cluster.Write("acknowledged");
        cluster.Stop(1, 2);
        cluster[2].LoseWritesFrom("acknowledged");
        cluster[2].HasUnreadableTail = true;

        cluster.Start(2, 3);
        Assert.Null(cluster.Leader);

        cluster.Start(1);
        cluster.AssertAllVoteAndHold("acknowledged");
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    [InlineData(3)]
    [InlineData(5)]
    public void A_cluster_comes_back_after_a_power_failure_tore_a_write_on_every_member(int size)
    {
        var cluster = new Cluster(size);
        cluster.Write("acknowledged");
        cluster.Stop(cluster.All);
        Array.ForEach(cluster.All, id => cluster[id].HasUnreadableTail = true);

        cluster.Start(cluster.All);

        cluster.AssertAllVoteAndHold("acknowledged");
    }

    [Fact]
    public void A_damaged_journal_is_repaired_although_all_other_members_are_in_doubt()
    {
        var cluster = new Cluster(3);
        cluster.Stop(3);
        cluster.Write("acknowledged");
        cluster.Stop(1, 2);
        cluster[1].Damage();
        cluster[2].HasUnreadableTail = cluster[3].HasUnreadableTail = true;

        cluster.Start(1, 2, 3);

        cluster.AssertAllVoteAndHold("acknowledged");
    }

    [Fact]
    public void Doubt_outlasts_a_restart_that_has_overwritten_the_unreadable_tail()
    {
        var cluster = new Cluster(3);
        cluster.Write("acknowledged");
        cluster.Stop(1, 2, 3);
        cluster[2].HasUnreadableTail = true;
        cluster.Start(2);
        cluster.Stop(2);

        cluster.Start(2, 3);

        Assert.False(cluster[2].HasUnreadableTail);
        Assert.Null(cluster.Leader);
    }

    [Fact]
    public void Two_damaged_journals_of_five_are_repaired()
    {
        var cluster = new Cluster(5);
        cluster.Write("acknowledged");
        cluster.Stop(1, 2);
        cluster[1].Damage();
        cluster[2].Damage();

        cluster.Start(1, 2);

        cluster.AssertAllVoteAndHold("acknowledged");
    }

    [Fact]
    public void Two_damaged_journals_of_three_do_not_go_on_without_their_writes()
    {
        var cluster = new Cluster(3);
        cluster.Stop(3);
        cluster.Write("acknowledged");
        cluster.Stop(1, 2);
        cluster[1].Damage();
        cluster[2].Damage();

        cluster.Start(1, 2, 3);

        Assert.Null(cluster.Leader);
    }

    [Fact]
    public void An_idle_cluster_fills_the_slots_that_a_member_in_doubt_waits_for()
    {
        // Only n5 knows of a vote in slot 9, and the leader was elected without n5.
        var cluster = new Cluster(5);
        cluster.Stop(4, 5);
        cluster.Write("acknowledged");
        var stray = new Value(new Ballot(0, new NodeId(5)), TimeSpan.Zero, 0, []);
        cluster[5].Append([new AcceptRecord(new Slot(9), stray.Ballot, stray)]);
        cluster[4].HasUnreadableTail = true;

        cluster.Start(4, 5);

        cluster.AssertAllVoteAndHold("acknowledged");
    }

    [Fact]
    public void A_member_with_an_old_image_of_its_journal_forms_no_quorum_with_a_peer_that_can_tell()
    {
        var cluster = new Cluster(3);
        cluster.Write("before the image");
        cluster.Write("after the image");
        cluster.Stop(3);
        cluster.Write("acknowledged");
        cluster.Stop(1, 2);
        cluster[2].LoseWritesFrom("after the image");

        cluster.Start(2, 3);
        Assert.Equal(JournalLoss.Certain, cluster[2].Replica!.Acceptor.Loss);
        Assert.Null(cluster.Leader);

        cluster.Start(1);
        cluster.AssertAllVoteAndHold("acknowledged");
    }

    [Fact]
    public void Late_reports_and_receipts_raise_no_alarm_after_restarts_and_repairs()
    {
        var cluster = new Cluster(3);
        cluster.Write("first");
        cluster.Stop(2);
        cluster.Start(2);
        cluster.Write("second");
        cluster.Stop(2);
        cluster[2].Damage();
        cluster.Start(2);
        cluster.Stop(2);
        cluster.Start(2);

        cluster.RepeatReportsAndReceipts();

        Assert.DoesNotContain(cluster.All.SelectMany(id => cluster[id].Records), record => record is LossRecord);
    }

    [Theory]
    [InlineData(2, JournalLoss.Certain)]
    [InlineData(9, JournalLoss.None)]
    public void A_receipt_for_a_former_member_at_the_same_address_shows_no_loss(ulong member, JournalLoss loss)
    {
        var acceptor = new Cluster(3)[2].Replica!.Acceptor;
        var receipt = new JournalReceipt(new NodeId(member), Run: 77, new JournalPosition(0, 1_000));

        acceptor.Step(new NodeId(1), receipt, TimeSpan.Zero);

        Assert.Equal(loss, acceptor.Loss);
    }

    [Fact]
    public void An_idle_cluster_stops_reporting_and_writing()
    {
        var cluster = new Cluster(3);
        cluster.Write("only");
        var before = (cluster.Reports.Count, cluster.All.Sum(id => cluster[id].Journal.Count));

        cluster.Run();

        Assert.Equal(before, (cluster.Reports.Count, cluster.All.Sum(id => cluster[id].Journal.Count)));
    }

    private sealed class Node
    {
        public List<JournalWrite> Journal { get; } = [];

        public IEnumerable<JournalRecord> Records => Journal.SelectMany(write => write.Records);

        public bool HasUnreadableTail { get; set; }

        public bool HasLostRecords { get; private set; }

        public Replica? Replica { get; set; }

        public List<string> Applied { get; } = [];

        public void Append(IEnumerable<JournalRecord> records)
        {
            Journal.Add(new JournalWrite(Journal.Count + 1, [.. records]));
            HasUnreadableTail = false;
        }

        public void Damage()
        {
            Journal.Clear();
            HasLostRecords = true;
        }

        public void LoseWritesFrom(string command)
        {
            var first = Journal.FindIndex(write =>
                write.Records.OfType<AcceptRecord>().Any(vote => Commands(vote.Value).Contains(command))
            );
            Journal.RemoveRange(first, Journal.Count - first);
        }

        public static IEnumerable<string> Commands(Value value) =>
            value.Commands.Select(command => Encoding.UTF8.GetString(command.Span));
    }

    /// <summary>Replicas with instant disks and links. Each operation runs until the cluster is at rest.</summary>
    private sealed class Cluster
    {
        private static readonly PaxosOptions Options = new() { BootstrapListenTime = TimeSpan.Zero };

        private readonly Node[] _nodes;
        private readonly Queue<(NodeId From, Outgoing Message)> _messages = new();
        private Instant _now;
        private ulong _starts;

        public Cluster(int size)
        {
            All = [.. Enumerable.Range(1, size)];
            _nodes = [.. All.Select(_ => new Node())];
            Start(All);
        }

        public int[] All { get; }

        public List<(NodeId From, Outgoing Message)> Reports { get; } = [];

        public int? Leader =>
            All.Cast<int?>().FirstOrDefault(id => this[id!.Value].Replica?.Proposer.Phase == ProposerPhase.Leading);

        public Node this[int id] => _nodes[id - 1];

        public void Start(params int[] ids)
        {
            foreach (var id in ids)
            {
                var node = this[id];
                var start = new ReplicaStart(Id(id), LogBase.Initial(new Configuration(All.Select(Id))), (ulong)id)
                {
                    Journal = [.. node.Journal],
                    HasLostRecords = node.HasLostRecords,
                    HasUnreadableTail = node.HasUnreadableTail,
                    Nonce = ++_starts,
                    Seed = _starts,
                };
                node.Applied.Clear();
                node.Replica = new Replica(start, Options);
                Perform(id, node.Replica.Begin());
                foreach (var output in node.Replica.BeginLearner(_now))
                {
                    Perform(id, output);
                }
            }

            Run();
        }

        public void Stop(params int[] ids)
        {
            Array.ForEach(ids, id => this[id].Replica = null);
            Run();
        }

        public void Write(string command)
        {
            var leader = Leader!.Value;
            var propose = new Propose(_now.Elapsed.Ticks, [Encoding.UTF8.GetBytes(command)]);
            _messages.Enqueue((Id(leader), new Outgoing(Id(leader), Role.Proposer, propose)));
            Run();
            Assert.Contains(command, this[leader].Applied);
        }

        public void RepeatReportsAndReceipts()
        {
            Reports.ForEach(_messages.Enqueue);
            Run();
        }

        public void AssertAllVoteAndHold(string command) => Assert.All(_nodes, node =>
            {
                Assert.True(node.Replica!.Acceptor.IsAdmitted);
                Assert.Contains(command, node.Applied);
            });

        public void Run()
        {
            for (var end = _now.Elapsed + (20 * Options.ElectionTimeout); _now.Elapsed < end; )
            {
                _now = _now with { Elapsed = _now.Elapsed + (Options.HeartbeatInterval / 2) };
                foreach (var id in All.Where(id => this[id].Replica is not null))
                {
                    foreach (var role in (Role[])[Role.Proposer, Role.Acceptor, Role.Learner])
                    {
                        Perform(id, this[id].Replica!.Tick(role, _now));
                    }

                    Deliver();
                }
            }
        }

        private static NodeId Id(int id) => new((ulong)id);

        private void Deliver()
        {
            while (_messages.TryDequeue(out var next))
            {
                var (to, role, message) = next.Message;
                if (role != Role.Facade && this[(int)to.Value].Replica is { } replica)
                {
                    Perform((int)to.Value, replica.Step(role, next.From, message, _now));
                }
            }
        }

        private void Perform(int id, ReplicaOutput output)
        {
            var node = this[id];
            Assert.Equal(StopReason.None, output.Stop);
            node.Applied.AddRange(output.ValuesToApply.SelectMany(chosen => Node.Commands(chosen.Value)));
            foreach (var message in output.MessagesToSend)
            {
                _messages.Enqueue((Id(id), message));
                if (message.Message is JournalReport or JournalReceipt)
                {
                    Reports.Add((Id(id), message));
                }
            }

            if (!output.RecordsToWrite.IsEmpty)
            {
                node.Append(output.RecordsToWrite);
                Perform(id, node.Replica!.OnWritten());
            }
        }
    }
}
