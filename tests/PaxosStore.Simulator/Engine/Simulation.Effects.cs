using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Node;
using PaxosStore.Node.Rules;
using PaxosStore.Simulator.Files;
using static PaxosStore.Simulator.FullSystem.HistoryChecker;

namespace PaxosStore.Simulator;

/// <summary>
/// Executes the work that the roles return, one part at a time, so that the node can crash between any two.
/// </summary>
internal sealed partial class Simulation
{
    private readonly Dictionary<Ballot, long> _ballotSeenAt = [];
    private readonly Dictionary<(MemberId From, MemberId To), Ballot> _earlierPromises = [];

    /// <summary>Gets or sets who sees the run for as long as no member has taken back a promise or a vote.</summary>
    public IRunObserver? Observer { get; set; }

    public void Perform(SimMember node, ProposerEffects effects)
    {
        CheckOldImage(node, effects.Messages);
        RecordLeadership(node);
        if (effects.TickAt is { } time)
        {
            var wait = Math.Max(1_000, (long)(time - node.Elapsed(_now)).TotalMicroseconds);
            After(wait, new Event(EventKind.Deadline, Node: node.Index, Incarnation: node.Incarnation));
        }

        if (effects.LeaderChange is { } change)
        {
            Workload.OnLeaderChanged(node, change);
        }

        TrySend(node, Role.Proposer, effects.Messages);
    }

    public void Perform(SimMember node, AcceptorEffects effects, bool answersFetch = false)
    {
        node.Rules.PublishRoleFacts();

        // A fetch casts no vote. It only repeats the votes that the image already holds to the node's own learner.
        if (!answersFetch)
        {
            CheckOldImage(node, effects.Messages);
        }

        if (node.Acceptor.Evicted > node.Acceptor.Base)
        {
            _checker.OnEvicted(node.Index, node.Acceptor.Evicted);
        }

        _loadChecker?.OnVoted(node.Index, node.Acceptor.UnchosenBytes);
        var work = node.Rules.Acceptor.TakeJournalWork(node.Elapsed(_now));
        if (!work.Records.IsEmpty)
        {
            BeginWrite(node, work.Records);
        }

        if (!TrySend(node, Role.Acceptor, effects.Messages))
        {
            return;
        }

        if (work.DeleteThroughWrite > 0)
        {
            Storage.DeleteWrites(node, work.DeleteThroughWrite);
        }

        if (effects.EntriesToServe is { } read)
        {
            Counters.JournalReads++;
            SendAfterRead(node, Role.Acceptor, read.Peer, node.Journal.Serve(read));
        }

        if (effects.IsOutdated)
        {
            OnRoleStopped(node, StopReason.Outdated);
        }
    }

    /// <summary>Executes a step of the learner.</summary>
    public void Perform(SimMember node, RoleOutput ready)
    {
        node.Rules.PublishRoleFacts();
        CheckOldImage(node, ready.MessagesToSend);
        node.AddRoutes(node.Learner.ActiveConfigurations);
        if (!TrySend(node, Role.Learner, ready.MessagesToSend))
        {
            return;
        }

        foreach (var chosen in ready.ValuesToApply)
        {
            if (!TryApply(node, chosen) || CrashIfScheduled(node))
            {
                return;
            }
        }

        if (ready.PieceToServe is var (to, request))
        {
            Serve(node, to, request);
        }

        if (ready.PieceToStore is { } piece)
        {
            Receive(node, piece);
        }

        if (ready.Stop != StopReason.None)
        {
            OnRoleStopped(node, ready.Stop);
        }
        else if (ready.ValuesToApply.Count > 0)
        {
            Storage.TakeSnapshotIfDue(node);
        }
    }

    private void CheckOldImage(SimMember node, IReadOnlyList<Outgoing> messages)
    {
        if (node.HasOldImage)
        {
            Directories.CheckOldImage(node, messages);
        }
    }

    /// <summary>Returns false if the node has crashed before or after one of the messages.</summary>
    private bool TrySend(SimMember node, Role role, IReadOnlyList<Outgoing> messages)
    {
        if (CrashIfScheduled(node))
        {
            return false;
        }

        if (Defects.ReadsPromiseEarly)
        {
            messages = [.. messages.Select(outgoing => WithEarlierPromise(node, outgoing))];
        }

        Observer = node.HasOldImage ? null : Observer;
        Observer?.OnSent(node.Id, role, messages);
        foreach (var message in messages)
        {
            if (node.DiesAfterChange >= 0 && message.Message is Accept { Values: [{ Next: not null }, ..] })
            {
                ScheduleCrash(node);
            }

            Send(node, role, message);
            if (CrashIfScheduled(node))
            {
                return false;
            }
        }

        return true;
    }

    private Outgoing WithEarlierPromise(SimMember node, Outgoing outgoing)
    {
        if (outgoing.Message is not ReadBarrierRequest request)
        {
            return outgoing;
        }

        var earlier = _earlierPromises.GetValueOrDefault((node.Id, outgoing.To), request.Promised);
        _earlierPromises[(node.Id, outgoing.To)] = request.Promised;
        return outgoing with { Message = request with { Promised = earlier } };
    }

    private void Serve(SimMember node, MemberId to, SnapshotRequest request)
    {
        if (node.Files is { } files)
        {
            files.Serve(to, request);
            return;
        }

        node.State.Serving(request);
        SendAfterRead(node, Role.Learner, to, new Outgoing(to, Role.Learner, Storage.ReadSnapshotChunk(node, request)));
    }

    /// <summary>Sends a reply that comes from the disk, if there is one, and reports the end of the read.</summary>
    private void SendAfterRead(SimMember node, Role role, MemberId peer, Outgoing? reply)
    {
        if (Defects.Flow == FlowDefect.PongsOvertakeReads)
        {
            SendLocally(node, role, Role.Acceptor, new PeerServed(peer));
        }

        if (_plan.ServeDelay == 0 || End.HasBegun)
        {
            Finish();
            return;
        }

        var work = new FileWork(Finish);
        After(
            _plan.ServeDelay,
            new Event(EventKind.FileWork, node.Index, Incarnation: node.Incarnation, Message: work)
        );

        void Finish()
        {
            if (reply is { } message)
            {
                Send(node, role, message);
            }

            SendLocally(node, role, Role.Acceptor, new PeerServed(peer));
        }
    }

    private void Receive(SimMember node, SnapshotPiece piece)
    {
        if (node.Files is { } files)
        {
            files.Receive(piece);
            return;
        }

        After(
            Storage.DrawStorageDelay(node, 1) + (Defects.Flow == FlowDefect.PiecesWaitForTick ? TickInterval : 0),
            new Event(EventKind.PieceStored, Node: node.Index, Incarnation: node.Incarnation, Message: piece)
        );
    }

    private void RecordLeadership(SimMember node)
    {
        var leading = node.Proposer.Phase == ProposerPhase.Leading;
        if (leading && !node.WasLeading)
        {
            node.Tenure = ++_tenures;
            Counters.Leaderships++;
            _loadChecker?.OnElected(_now);
            Trace.Note(_now, node.Index, $"leads under {node.Proposer.Ballot}");
        }

        if (!leading && node.WasLeading)
        {
            _checker.OnLeadershipEnded(node.Index);
        }

        node.WasLeading = leading;
    }

    /// <summary>Returns false if the process has ended, or if its state needs a snapshot.</summary>
    private bool TryApply(SimMember node, ChosenValue chosen)
    {
        Observer?.OnApplied(chosen);
        if (node.Files is null)
        {
            node.State.Apply(chosen, _checker);
        }
        else if (!node.Files.TryApply(chosen, _checker))
        {
            return false;
        }

        node.SinceSnapshot++;
        Disks?.OnApplied(node, chosen);
        _checker.OnApplied(node.Index, chosen, node.State, node.ExternalConfigurationVersion, _now);
        Trace.RecordApplied(_now, node.Index, chosen, node.State.Chain);
        Workload.OnApplied(node, chosen);
        if (chosen.Next is { } next && !HasHosts)
        {
            ExpectJoiners(next);
        }

        return true;
    }

    // Journal.

    private void BeginWrite(SimMember node, ImmutableArray<JournalRecord> records)
    {
        foreach (var record in records)
        {
            _checker.CheckSubmittedRecord(node.Index, record);
        }

        node.WriteInProgress = Defects.BaseWithoutPromise
            ? [.. records.Select(r => r is BaseRecord b ? b with { Promised = Ballot.None } : r)]
            : records;
        Files?.CheckSizes(node);
        Disks?.Check(node);
        var latency = 20 + (long)(-Math.Log(1 - _diskRandom.NextUnit()) * _plan.DiskMean);
        latency = (long)(latency * node.DiskFactor);
        if (node.SlowFlush > 0)
        {
            latency += node.SlowFlush + _diskRandom.Below((int)node.SlowFlush / 4);
        }

        if (_now < node.DiskSlowUntil && !End.HasBegun)
        {
            latency += node.DiskSlowUntil - _now;
        }

        After(
            latency,
            new Event(EventKind.WriteDone, Node: node.Index, Role: Role.Acceptor, Incarnation: node.Incarnation)
        );
    }

    private void WriteDone(SimMember node, Event e)
    {
        if (!node.WriteInProgress.IsEmpty && !TryPersist(node))
        {
            return;
        }

        // The disk completes a write even while the process is paused. The process sees the completion after resuming.
        if (node.Paused)
        {
            node.Held.Enqueue(e);
        }
        else
        {
            Perform(node, node.Rules.Acceptor.OnWritten(node.Rules.Acceptor.Facts.LastWrite + 1));
        }
    }

    /// <summary>Completes the write. Returns false if the write failed and the node stopped.</summary>
    private bool TryPersist(SimMember node)
    {
        try
        {
            node.Journal.Write(node.WriteInProgress);
        }
        catch (IOException)
        {
            node.Journal.IsBroken = false;
            if (!Defects.WriteErrorIgnored)
            {
                Crash(node, Plan.ElectionTimeout);
            }

            node.WriteInProgress = [];
            return Defects.WriteErrorIgnored;
        }

        OnDurable(node, node.WriteInProgress);
        node.WriteInProgress = [];
        return true;
    }

    private void OnDurable(SimMember node, ImmutableArray<JournalRecord> records)
    {
        foreach (var record in records)
        {
            _checker.OnDurable(node.Index, record, _now);
            Trace.RecordDurable(_now, node.Index, record);
        }
    }

    // Messages.

    public void Send(SimMember node, Role from, Outgoing outgoing)
    {
        var to = (int)outgoing.To.Value - 1;
        _checker.OnSent(node.Index, node.Incarnation, node.Tenure, to != node.Index, outgoing.Message, _now);
        if (to == node.Index)
        {
            SendLocally(node, from, outgoing.Role, outgoing.Message);
        }
        else if ((node.Routes & (1UL << to)) != 0)
        {
            SendRemotely(node.Index, to, outgoing.Role, outgoing.Message);
        }
    }

    /// <summary>Sends to another role of the same node: fast, in order, and lost only with the process.</summary>
    public void SendLocally(SimMember node, Role from, Role to, Message message)
    {
        ref var last = ref node.LocalArrival[((int)from * 4) + (int)to];
        last = Math.Max(last, _now + _localRandom.Below(60));
        At(
            last,
            new Event(
                EventKind.Deliver,
                Node: node.Index,
                From: node.Index,
                Role: to,
                Incarnation: node.Incarnation,
                Message: message
            )
        );
    }

    private void SendRemotely(int from, int to, Role role, Message message)
    {
        if (message is Accept && _now < _valuesLostUntil && !End.HasBegun)
        {
            return;
        }

        if (IsDroppedByDefect(message))
        {
            return;
        }

        Span<long> delays = stackalloc long[2];
        var copies = Network.Route(Hosts.HostIndexOf(from), Hosts.HostIndexOf(to), delays);
        if (Network.HasBandwidth)
        {
            if (copies > 0 && _nodes[to].Up)
            {
                Transmit(from, to, role, message, delays[0]);
            }

            return;
        }

        // The product's transport never duplicates a message. The protocol core does not rely on that, but the facade
        // does.
        if (_plan.Steps is not null && message is Propose)
        {
            copies = Math.Min(copies, 1);
        }

        for (var i = 0; i < copies; i++)
        {
            After(delays[i], new Event(EventKind.Deliver, Node: to, From: from, Role: role, Message: message));
        }
    }

    private void Transmit(int from, int to, Role role, Message message, long delay)
    {
        // A real link delivers a large message to the role that Lanes names, whichever role the sender has meant.
        var receiver = Lanes.GetOrderedReceiver(message) ?? role;
        Check(receiver == role, "wrong receiver", $"{message.GetType().Name} for the {role} reaches the {receiver}");
        var isOrdered = (Defects.Flow, message) switch
        {
            (FlowDefect.PingsOvertakeData, Ping or Pong) or (FlowDefect.WatermarksOvertakeData, ChosenUpTo) => false,
            (FlowDefect.HeartbeatsWaitForData, _) => true,
            _ => Lanes.IsOrdered(message),
        };
        var (arrival, queuedBytes) = Network.Transmit(from, to, isOrdered, Lanes.GetDataBytes(message), delay, _now);
        _loadChecker?.OnSent(from, to, message, queuedBytes, arrival, _now);
        var sender = isOrdered ? _nodes[from].Incarnation : 0;
        At(arrival, new Event(EventKind.Deliver, to, from, role, _nodes[to].Incarnation, sender, message));
    }

    private bool IsDroppedByDefect(Message message) =>
        (Defects.Flow, message)
            is
                (
                    FlowDefect.ElectionHasDeadline,
                    Confirm { IsForElection: true }
                        or Ping { ReplyTo: Role.Proposer, IsOrdered: false }
                )
                or
                (FlowDefect.NeverHandsOver, TakeOver);

    /// <summary>Makes a proposer give up a ballot whose phase 1 has lasted four election timeouts.</summary>
    private void CapElection(SimMember node)
    {
        var ballot = node.Proposer.Ballot;
        _ballotSeenAt.TryAdd(ballot, _now);
        if (node.Proposer.Phase == ProposerPhase.Preparing && _now - _ballotSeenAt[ballot] > 4 * Plan.ElectionTimeout)
        {
            SendLocally(node, Role.Acceptor, Role.Proposer, new PrepareRejected(ballot, ballot));
        }
    }

    /// <summary>Tells a node's roles that the process of a peer has ended, as its transport does.</summary>
    private void ReportDown(SimMember node, MemberId peer, long delay)
    {
        Message report =
            Defects.Flow == FlowDefect.FalseAlarmSkipsProbe ? new TakeOver(node.Acceptor.Promised) : new PeerDown(peer);
        After(
            delay,
            new Event(EventKind.Deliver, node.Index, node.Index, Role.Proposer, node.Incarnation, Message: report)
        );
        After(
            delay,
            new Event(EventKind.Deliver, node.Index, node.Index, Role.Learner, node.Incarnation, 0, new PeerDown(peer))
        );
    }

    /// <summary>Sends from the facade of a node to the leader's proposer.</summary>
    public void SendFromClient(SimMember node, MemberId leader, Message message) =>
        Send(node, Role.Facade, new Outgoing(leader, Role.Proposer, message));

    /// <summary>Hands a message to a node's own proposer immediately.</summary>
    public void ProposeHere(SimMember node, Message message) =>
        Perform(node, node.Rules.Proposer.Step(node.Id, message, node.Instant(_now)));

    // Crashes.

    private static void ScheduleCrash(SimMember node)
    {
        node.DiesAfter = node.DiesAfterChange;
        node.DownFor = Plan.ElectionTimeout;
        node.DiesAfterChange = -1;
    }

    public bool CrashIfScheduled(SimMember node)
    {
        if (node.DiesAfter < 0)
        {
            return false;
        }

        if (node.DiesAfter-- > 0)
        {
            return false;
        }

        Crash(node, node.DownFor);
        return true;
    }

    public void Crash(SimMember node, long downFor, Ending? ending = null)
    {
        Counters.Crashes++;
        Die(node, ending);
        After(downFor, new Event(EventKind.Restart, Node: node.Index, Incarnation: node.Incarnation));
    }

    public void Die(SimMember node, Ending? ending = null)
    {
        ending ??= _faultRandom.Below(3) == 0 ? Ending.PowerFailure : Ending.Kill;
        var inProgress = node.WriteInProgress;
        var kept = node.Journal.Die(node.WriteInProgress, _faultRandom, ending.Value);
        if (node.Disk is { } disk && ending != Ending.Kill)
        {
            Counters.TornWrites += disk.LosePower();
            Files!.OnNamesFlushed(node);
        }

        Counters.RecordsLost += inProgress.Length - kept.Length;
        Trace.Note(
            _now,
            node.Index,
            $"dies ({ending}), {kept.Length} of {inProgress.Length} records that were not durable survive"
        );
        node.Stop();
        _checker.OnLeadershipEnded(node.Index);
        Network.Disconnect(node.Index);

        // A process closes its connections when it ends, but a machine that fails does not.
        if (_faultRandom.Below(2) == 0)
        {
            foreach (var peer in _nodes.Where(n => n.Up))
            {
                ReportDown(peer, node.Id, _faultRandom.Below((int)Plan.Heartbeat / 4));
            }
        }

        Workload.OnStopped(node);
        OnDurable(node, kept);
        if (Defects.JournalLostAtRestart)
        {
            _checker[node.Index].IsLost = true;
            node.Journal.Replace([]);
        }

        _checker.CheckDisks();
    }
}
