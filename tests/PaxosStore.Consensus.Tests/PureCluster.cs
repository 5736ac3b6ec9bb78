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
        int[] initialMembers = [.. Enumerable.Range(1, size)];
        foreach (var id in initialMembers)
        {
            _hosts[id] = new Host(Id(id), LogBase.Initial(new Configuration(initialMembers.Select(Id))), Send);
        }

        Start(initialMembers);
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
        (int?)_hosts.Values.FirstOrDefault(h => h.Up && h.Roles.Proposer.Phase == ProposerPhase.Leading)?.Id.Value;

    /// <summary>Gets the newest configuration that the leader has applied.</summary>
    public Configuration Members => Leading.Learner.ActiveConfigurations[^1].Configuration;

    /// <summary>Gets whether the leader calls the change to <see cref="Members"/> done.</summary>
    public bool IsChangeDone => Leading.Acceptor.DoneVersion == Members.Version;

    public MemberRoles Leading => this[Leader!.Value].Roles;

    public Host this[int id] => _hosts[id];

    public static MemberId Id(int id) => new((ulong)id);

    public void Start(params int[] ids)
    {
        foreach (var id in ids)
        {
            _runs++;
            this[id].Load(_options, run: _runs, seed: _runs);
            this[id].Begin(_now);
        }

        Run();
    }

    public void Stop(params int[] ids)
    {
        Array.ForEach(ids, id => this[id].Crash());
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
        _hosts[id] = new Host(Id(id), new LogBase(Slot.Zero, default, Leading.Learner.ActiveConfigurations), Send);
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
            foreach (var host in _hosts.Values)
            {
                host.Tick(_now);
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
            else if (to == next.From || !IsLost(next.From, next.Message))
            {
                _hosts.GetValueOrDefault((int)to.Value)?.Receive(role, next.From, message, _now);
            }
        }
    }

    private bool IsLost(MemberId from, Outgoing message) =>
        Drops(message) || IsCut((int)from.Value, (int)message.To.Value);

    private void Send(Host host, RoleOutput output)
    {
        foreach (var message in output.MessagesToSend)
        {
            _messages.Enqueue((host.Id, message));
            Sent.Add((host.Id, message));
        }

        if (output.EntriesToServe is { } read)
        {
            host.Journal.Where(w => w.Number >= read.FirstWrite && w.Number <= read.LastWrite)
                .ToList()
                .ForEach(read.Add);
            _messages.Enqueue((host.Id, read.Complete()!.Value));
            _messages.Enqueue((host.Id, new Outgoing(host.Id, Role.Acceptor, new PeerServed(read.Peer))));
        }
    }
}
