using System.Text;

namespace PaxosStore.Consensus.Tests;

/// <summary>Members with instant disks and links. Each operation runs until the cluster is at rest.</summary>
internal sealed class PureCluster
{
    private readonly PaxosOptions _options;
    private readonly Dictionary<int, Host> _hosts = [];
    private readonly Queue<(MemberId From, Outgoing Message)> _messages = new();
    private readonly Queue<(MemberId From, Outgoing Message)> _delayed = new();
    private Instant _now;
    private ulong _runs;
    private long _requests;

    /// <summary>Starts the voters 1 to <paramref name="size"/>.</summary>
    public PureCluster(int size, PaxosOptions? options = null)
    {
        _options = options ?? new PaxosOptions();
        int[] founders = [.. Enumerable.Range(1, size)];
        foreach (var id in founders)
        {
            _hosts[id] = new Host(LogBase.Initial(new Configuration(founders.Select(Id))));
        }

        Start(founders);
    }

    /// <summary>Gets or sets which messages between members get lost.</summary>
    public Func<Outgoing, bool> Drops { get; set; } = _ => false;

    /// <summary>Gets or sets between which members, by their numbers, all messages get lost.</summary>
    public Func<int, int, bool> IsCut { get; set; } = (_, _) => false;

    /// <summary>
    /// Gets or sets which messages within a member wait. They arrive in order once they no longer match.
    /// </summary>
    public Func<Outgoing, bool> Delays { get; set; } = _ => false;

    /// <summary>Gets every message that was sent.</summary>
    public List<(MemberId From, Outgoing Message)> Sent { get; } = [];

    public int? Leader =>
        _hosts.Keys.Cast<int?>().FirstOrDefault(id => this[id!.Value].Roles?.Proposer.Phase == ProposerPhase.Leading);

    /// <summary>Gets the newest configuration that the leader has applied.</summary>
    public Configuration Members => Leading.Learner.ActiveConfigurations[^1].Configuration;

    /// <summary>Gets whether the leader calls the change to <see cref="Members"/> done.</summary>
    public bool IsChangeDone => Leading.Acceptor.DoneVersion == Members.Version;

    public Roles Leading => this[Leader!.Value].Roles!;

    public Host this[int id] => _hosts[id];

    public static MemberId Id(int id) => new((ulong)id);

    public void Start(params int[] ids)
    {
        foreach (var id in ids)
        {
            var host = this[id];
            var start = new RolesStart(Id(id), host.Start)
            {
                Journal = JournalSummary.From(host.Journal),
                JoinedAt = host.Start.Configurations[^1].Configuration.Version,
                Run = ++_runs,
                Seed = _runs,
            };
            host.Applied.Clear();
            host.Roles = new Roles(start, _options);
            Perform(id, host.Roles.Begin());
            foreach (var output in host.Roles.BeginLearner(_now))
            {
                Perform(id, output);
            }
        }

        Run();
    }

    public void Stop(params int[] ids)
    {
        Array.ForEach(ids, id => this[id].Roles = null);
        Run();
    }

    public void Lead(int id)
    {
        Request(new HandOver(Id(id)));
        Assert.Equal(id, Leader);
    }

    /// <summary>Proposes a command, and returns whether the leader has applied it.</summary>
    public bool TryWrite(string command)
    {
        Request(new Propose(++_requests, [Encoding.UTF8.GetBytes(command)]));
        return Leader is { } leader && this[leader].Applied.Contains(command);
    }

    public void Write(string command) => Assert.True(TryWrite(command));

    /// <summary>Adds and starts a member, which the leader then promotes.</summary>
    public void Add(int id)
    {
        Assert.Null(Change([.. Members.Members, new Member(Id(id), MemberKind.Candidate)]));
        _hosts[id] = new Host(new LogBase(Slot.Zero, default, Leading.Learner.ActiveConfigurations));
        Start(id);
        Assert.True(Members.IsVoter(Id(id)));
    }

    /// <summary>Removes a member. Returns the leader's objection, if any.</summary>
    public Rejection? Remove(int id) => Change(Members.Members.Where(member => member.Id != Id(id)));

    public void Resend(IEnumerable<(MemberId From, Outgoing Message)> messages)
    {
        foreach (var message in messages)
        {
            _messages.Enqueue(message);
        }

        Run();
    }

    /// <summary>Lets twenty election timeouts pass.</summary>
    public void Run()
    {
        for (var end = _now.Elapsed + (20 * _options.ElectionTimeout); _now.Elapsed < end; )
        {
            _now = _now with { Elapsed = _now.Elapsed + (_options.HeartbeatInterval / 2) };
            foreach (var (id, host) in _hosts)
            {
                foreach (var role in (Role[])[Role.Proposer, Role.Acceptor, Role.Learner])
                {
                    Perform(id, host.Roles?.Tick(role, _now));
                }

                Deliver();
            }
        }
    }

    private Rejection? Change(IEnumerable<Member> members)
    {
        var number = ++_requests;
        Request(new Reconfigure(number, Members.With(members, (ulong)number)));
        var rejections = Sent.Select(sent => sent.Message.Message).OfType<ReconfigureRejected>();
        return rejections.FirstOrDefault(rejection => rejection.Number == number)?.Reason;
    }

    private void Request(Message request) =>
        Resend([(Id(Leader!.Value), new Outgoing(Id(Leader.Value), Role.Proposer, request))]);

    private void Deliver()
    {
        while (_delayed.TryPeek(out var oldest) && !Delays(oldest.Message))
        {
            _messages.Enqueue(_delayed.Dequeue());
        }

        while (_messages.TryDequeue(out var next))
        {
            var (to, role, message) = next.Message;
            if (to == next.From && Delays(next.Message))
            {
                _delayed.Enqueue(next);
            }
            else if (role != Role.Facade && (to == next.From || !IsLost(next.From, next.Message)))
            {
                var roles = _hosts.GetValueOrDefault((int)to.Value)?.Roles;
                Perform((int)to.Value, roles?.Step(role, next.From, message, _now));
            }
        }
    }

    private bool IsLost(MemberId from, Outgoing message) =>
        Drops(message) || IsCut((int)from.Value, (int)message.To.Value);

    private void Perform(int id, RoleOutput? output)
    {
        if (output is null)
        {
            return;
        }

        var host = this[id];
        host.Applied.AddRange(output.ValuesToApply.SelectMany(chosen => Host.Commands(chosen.Value)));
        foreach (var message in output.MessagesToSend)
        {
            _messages.Enqueue((Id(id), message));
            Sent.Add((Id(id), message));
        }

        if (output.EntriesToServe is { } read)
        {
            host.Journal.Where(w => w.Number >= read.FirstWrite && w.Number <= read.LastWrite)
                .ToList()
                .ForEach(read.Add);
            _messages.Enqueue((Id(id), read.Complete()!.Value));
        }

        if (output.Stop != StopReason.None)
        {
            host.Stop = output.Stop;
            host.Roles = null;
        }
        else if (!output.RecordsToWrite.IsEmpty && !host.IsDiskStalled)
        {
            host.Journal.Add(new JournalWrite(host.Journal.Count + 1, output.RecordsToWrite));
            Perform(id, host.Roles!.OnWritten());
        }
    }

    internal sealed class Host(LogBase start)
    {
        public LogBase Start => start;

        public List<JournalWrite> Journal { get; } = [];

        public Roles? Roles { get; set; }

        public StopReason Stop { get; set; }

        /// <summary>Gets or sets whether the next write never completes.</summary>
        public bool IsDiskStalled { get; set; }

        public List<string> Applied { get; } = [];

        public static IEnumerable<string> Commands(Value value) =>
            value.Commands.Select(command => Encoding.UTF8.GetString(command.Span));

        public void LoseWritesFrom(string command)
        {
            var first = Journal.FindIndex(write =>
                write.Records.OfType<AcceptRecord>().Any(vote => Commands(vote.Value).Contains(command))
            );
            Journal.RemoveRange(first, Journal.Count - first);
        }
    }
}
