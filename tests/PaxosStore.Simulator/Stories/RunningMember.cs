using PaxosStore.Consensus;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Lifecycle.Joining;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Rules;

namespace PaxosStore.Simulator.Stories;

/// <summary>
/// One process of a member: the server's roles, checksums and policies, and a client that keeps writing. Its state is
/// the hash of its log.
/// </summary>
internal sealed class RunningMember
{
    private const long WriteInterval = 3 * Plan.Heartbeat;

    private readonly Site _site;
    private readonly Machine _machine;
    private readonly DirectoryIdentity _identity;
    private readonly Roles _roles;
    private readonly ChecksumLedger _checksums;
    private readonly Dictionary<MemberId, string> _routes = [];
    private readonly Dictionary<MemberId, long> _heardAt = [];
    private readonly Dictionary<Slot, LogHash> _hashes = [];

    public RunningMember(Site site, Machine machine, RolesStart start)
    {
        _site = site;
        _machine = machine;
        _identity = machine.Disk.Identity!;
        _roles = new Roles(start with { Seed = site.Random.Next() }, site.Plan.Options, site.Defects.Rules);
        _checksums = new ChecksumLedger(Self, site.Plan.Options.HeartbeatInterval);
    }

    public ulong ClusterId => _identity.Owner.ClusterId;

    public Configuration Newest => _roles.Learner.ActiveConfigurations[^1].Configuration;

    public bool Leads => _roles.Proposer.Phase == ProposerPhase.Leading;

    /// <summary>Gets whether no membership change is in progress.</summary>
    public bool IsSettled => _roles.Acceptor.DoneVersion >= Newest.Version;

    public Slot Applied => _roles.Learner.LastDeliveredSlot;

    private MemberId Self => _identity.Owner.Self;

    private OldImageDefect Defect => _site.Defects.OldImage;

    private Instant Now => new(TimeSpan.FromMicroseconds(_site.Now), 0);

    private bool HasStopped => _machine.Member != this;

    private MemberId? Leader => _checksums.MayServe ? _roles.Proposer.Leader : null;

    public void Begin()
    {
        _checksums.Record(_roles.Learner.LastDeliveredSlot, _roles.Learner.Base.Hash, 0);
        AddRoutes();
        Perform(_roles.Begin());
        foreach (var output in _roles.BeginLearner(Now))
        {
            Perform(output);
        }

        Repeat(Plan.Heartbeat, Tick);
        Repeat(WriteInterval, Write);
    }

    /// <summary>Returns the hash of the log through a slot that this process has applied, or null.</summary>
    public LogHash? FindHash(Slot slot) => _hashes.TryGetValue(slot, out var hash) ? hash : null;

    /// <summary>Asks this member's proposer for other members.</summary>
    public void Change(IEnumerable<Member> members) =>
        Step(Role.Proposer, Self, new Reconfigure(0, Newest.With(members, _site.CreateId())));

    public void Receive(Machine from, object content)
    {
        switch (content)
        {
            case (Role role, PeerMessage m) when m.ClusterId == ClusterId:
                _heardAt[m.From] = _site.Now;
                if (PeerMessage.NeedsSenderUrl(m.Message))
                {
                    _routes.TryAdd(m.From, from.Address);
                }

                Step(role, m.From, m.Message);
                break;
            case JoinRequest m:
                Answer(from, m);
                break;
        }
    }

    private void Repeat(long interval, Action action, long delay = 0) => _machine.After(delay, () =>
        {
            Repeat(interval, action, interval);
            action();
        });

    private void Tick()
    {
        foreach (var role in (Role[])[Role.Proposer, Role.Acceptor, Role.Learner])
        {
            if (!HasStopped)
            {
                Perform(_roles.Tick(role, Now));
            }
        }

        _checksums.Tick(Now.Elapsed, _roles.Learner.ActiveConfigurations[^1]);
        CompareChecksums();
    }

    private void Write()
    {
        if (Leader is { } leader)
        {
            byte[] command = [(byte)_machine.Index, .. BitConverter.GetBytes(_site.Now)];
            Send(new Outgoing(leader, Role.Proposer, new Propose(_site.Now, [command])));
        }
    }

    private void Step(Role role, MemberId from, Message message)
    {
        var ignoresStrangers = Defect == OldImageDefect.TrustsOwnList && Newest.Find(from) is null;
        if (role == Role.Facade || (ignoresStrangers && message is StateChecksum or JournalReceipt))
        {
            return;
        }

        if (message is not StateChecksum checksum)
        {
            Perform(_roles.Step(role, from, message, Now));
        }
        else if (!Newest.IsVoter(from) && !_roles.IsJournalConfirmedBy(from))
        {
            Send(_roles.CreateJournalReport(from));
        }
        else
        {
            _checksums.OnReport(
                from,
                Defect == OldImageDefect.CountsOwnVoters ? checksum with { Version = 0 } : checksum
            );
            CompareChecksums();
        }
    }

    private void Perform(RoleOutput output)
    {
        if (output.RecordsToWrite is { IsEmpty: false } records)
        {
            _machine.After(20 + _site.Random.Below((int)_site.Plan.DiskMean), () =>
            {
                _machine.Append(records);
                Perform(_roles.OnWritten());
            });
        }

        if (output.ValuesToApply.Count > 0)
        {
            AddRoutes();
        }

        foreach (var chosen in output.ValuesToApply)
        {
            Apply(chosen);
        }

        foreach (var message in output.MessagesToSend)
        {
            Send(message);
        }

        if (output.PieceToServe is var (to, request))
        {
            Message answer =
                _machine.Disk.Snapshot is { } snapshot && snapshot.Through > request.Above
                    ? new SnapshotPiece(snapshot, Count: 1, Index: 0, default, default)
                    : new SnapshotGone(request.Slot);
            Send(new Outgoing(to, Role.Learner, answer));
        }

        if (output.PieceToStore is { } piece)
        {
            _machine.After(0, () => Install(piece.Base));
        }

        if (output.Stop != StopReason.None)
        {
            StopPermanently(output.Stop);
        }
    }

    private void Apply(ChosenValue chosen)
    {
        _hashes[chosen.Slot] = chosen.Hash;
        _checksums.Record(chosen.Slot, chosen.Hash, 0);
        foreach (var command in chosen.Value.Commands.Where(command => command.Span[0] == _machine.Index))
        {
            var sentAt = BitConverter.ToInt64(command.Span[1..]);
            if (sentAt >= _machine.StartedAt)
            {
                _site.Counters.Writes++;
                _machine.LastWrite = new Acknowledgment(sentAt, ClusterId, chosen.Slot, chosen.Hash);
            }
        }
    }

    private void Install(LogBase snapshot)
    {
        Perform(_roles.OnPieceStored(Now.Elapsed));
        _machine.Disk = _machine.Disk with { Snapshot = snapshot };
        if (snapshot.Through > _roles.Learner.LastDeliveredSlot)
        {
            _checksums.Record(snapshot.Through, snapshot.Hash, 0);
        }

        Perform(_roles.Install(snapshot, Now.Elapsed));
    }

    /// <summary>A member that is outdated or has lost its membership starts again to replace itself.</summary>
    private void StopPermanently(StopReason reason)
    {
        var isReplaced = Newest.Members.Any(m => m.Address == _machine.Address && m.Directory is not null);
        _machine.Stop($"stops: {reason}");
        if (reason == StopReason.Outdated || isReplaced)
        {
            _site.Counters.Outdated++;
            _machine.Disk = _machine.Disk with { Joining = new JoiningDirectory(_site.CreateId(), IsOutdated: true) };
            _machine.After(Plan.Heartbeat, _machine.Start);
        }
    }

    private void CompareChecksums()
    {
        if (HasStopped)
        {
            return;
        }

        _checksums.Evaluate(Newest, _roles.Proposer.Leader);
        _checksums.Outbox.ForEach(Send);
        _checksums.Outbox.Clear();
        if (_checksums.CorruptSlot is { } slot)
        {
            _machine.Stop($"stops: it differs at {slot}");
        }
    }

    private void AddRoutes()
    {
        foreach (var member in _roles.Learner.ActiveConfigurations.SelectMany(active => active.Configuration.Members))
        {
            _routes[member.Id] = member.Address;
        }
    }

    private void Send(Outgoing message)
    {
        if (message.To == Self)
        {
            _machine.After(0, () => Step(message.Role, Self, message.Message));
        }
        else if (_routes.TryGetValue(message.To, out var address))
        {
            _site.Send(_machine, address, (message.Role, new PeerMessage(ClusterId, Self, message.Message)));
        }
    }

    private void Answer(Machine joiner, JoinRequest request)
    {
        var policy = new JoinPolicy
        {
            Generation = _identity.Generation,
            Self = Self,
            Name = _machine.Name,
            PeerUrl = _machine.Address,
            Token = Machine.Token,
            AllowsChange = true,
            DistrustsPeers = false,
            MaxNonVoting = 1,
            ActiveConfigurations = _roles.Learner.ActiveConfigurations,
            Leader = Leader,
            NameOf = GetName,
            SilenceOf = id => TimeSpan.FromMicroseconds(_site.Now - _heardAt.GetValueOrDefault(id, _machine.StartedAt)),
            MinSilence = TimeSpan.FromMicroseconds(3 * Machine.Second),
        };
        _site.Send(_machine, joiner.Address, policy.Answer(request));
        if (policy.GetChange(request, new MemberId(_site.CreateId())) is { } change)
        {
            Step(Role.Proposer, Self, new Reconfigure(0, change.Next));
        }
    }

    private string? GetName(MemberId member) =>
        Newest.Find(member) is { Directory: not null } known
            ? Array.Find(_site.Machines, machine => machine.Address == known.Address)!.Name
            : null;
}
