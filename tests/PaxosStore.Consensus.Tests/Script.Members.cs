using System.Globalization;

namespace PaxosStore.Consensus.Tests;

/// <summary>Steps about members and snapshots, and the text form of all messages.</summary>
internal sealed partial class Script
{
    private PaxosOptions Alpha(int slots)
    {
        _alpha = slots;
        return _options;
    }

    /// <summary>
    /// Requests a change of the members, in the form <c>n4:candidate</c>. It follows the newest configuration of the
    /// asked member.
    /// </summary>
    private void Change(Host asked, string[] members)
    {
        var newest = asked.Roles.Learner.ActiveConfigurations[^1].Configuration;
        var next = newest.With(
            members
                .Select(m => m.Split(':'))
                .Select(m => new Member(IdOf(m[0]), Enum.Parse<MemberKind>(m[1], ignoreCase: true))),
            change: (ulong)++_number
        );
        Into(asked, asked.Id, Role.Proposer, new Reconfigure(_number, next));
    }

    private static MemberId IdOf(string name) => new(ulong.Parse(name[1..], CultureInfo.InvariantCulture));

    private void Join(string name, Host sourceHost)
    {
        var joinBase = new LogBase(Slot.Zero, default, sourceHost.Roles.Learner.ActiveConfigurations);
        Add(IdOf(name), joinBase);
    }

    private void TakeSnapshot(Host host)
    {
        host.Snapshot = host.Roles.Learner.Base;
        _out.AppendLine($"    n{host.Id} has a snapshot of {host.Snapshot.Through}");
        Into(host, host.Id, Role.Acceptor, new Truncate(host.Snapshot));
    }

    /// <summary>Snapshots have two pieces, and members store them at once.</summary>
    private void MoveSnapshots(Host host, RoleOutput ready)
    {
        if (ready.PieceToServe is var (to, request))
        {
            Message answer =
                host.Snapshot is { } snapshot && snapshot.Through > request.Above
                    ? new SnapshotPiece(snapshot, 2, request.Index, default, default)
                    : new SnapshotGone(request.Slot);
            _waiting.Add((host.Id, new Outgoing(to, Role.Learner, answer)));
            _waiting.Add((host.Id, new Outgoing(host.Id, Role.Acceptor, new PeerServed(to))));
        }

        if (ready.PieceToStore is not { } piece)
        {
            return;
        }

        host.Perform(host.Roles.LearnerDriver.OnPieceStored(_now));
        if (piece.Index + 1 < piece.Count)
        {
            return;
        }

        host.Snapshot = piece.Base;
        _out.AppendLine($"    n{host.Id} has a snapshot of {piece.Base.Through} and installs it");
        host.Perform(host.Roles.LearnerDriver.Install(piece.Base, _now));
    }

    private static string Text(Value value) =>
        value switch
        {
            { IsNoOp: true } => $"NoOp@{value.Ballot.Round}",
            { Next: { } next } => $"{next}@{value.Ballot.Round}",
            _ => $"[{string.Join(' ', Host.Commands(value))}]@{value.Ballot.Round}",
        };

    private static string Text(AcceptedEntry e, Slot chosen) =>
        $"{e.Slot} {(e.Slot <= chosen ? "chosen" : e.Ballot)} {Text(e.Value)}";

    private static string Text(JournalRecord record) =>
        record switch
        {
            PromiseRecord r => $"promise {r.Ballot}",
            AcceptRecord r => $"vote {r.Ballot} {r.Slot} {Text(r.Value)}",
            LearnRecord r => $"learn {r.Slot} {Text(r.Value)}",
            ChosenRecord r => $"chosen {r.Chosen}",
            BaseRecord r => $"base {r.Base.Through} promised {r.Promised} chosen {r.Chosen}",
            _ => record.ToString(),
        };

    private static string Text(Message message) =>
        message switch
        {
            Prepare m => $"Prepare {m.Ballot}",
            Promise m =>
                $"Promise {m.Ballot} chosen {m.Chosen} [{string.Join(", ", m.Entries.Select(e => Text(e, m.Chosen)))}]",
            PrepareRejected m => $"PrepareRejected {m.Ballot} promised {m.Promised}",
            Accept m => $"Accept {m.Ballot} {m.First} {string.Join(' ', m.Values.Select(Text))} chosen {m.Chosen}",
            Accepted m => $"Accepted {m.Ballot} {m.First}{(m.Count > 1 ? $"..{m.First + (m.Count - 1)}" : "")}",
            AcceptRejected m => $"AcceptRejected {m.Ballot} promised {m.Promised}",
            Confirm m => $"Confirm {m.Ballot} number {m.Number} chosen {m.Chosen}"
                + (m.DoneVersion > 0 ? $" done v{m.DoneVersion}" : ""),
            Confirmed m => $"Confirmed {m.Ballot} number {m.Number} durable {m.DurableChosen}",
            ConfirmRejected m => $"ConfirmRejected {m.Ballot} promised {m.Promised}",
            ChosenUpTo m => $"ChosenUpTo {m.Ballot} {m.Chosen}",
            Probe m => $"Probe {m.Number}",
            ProbeAnswer m => $"ProbeAnswer {m.Number} {(m.Granted ? "granted" : "refused")} round {m.Round}",
            Fetch m => $"Fetch from {m.From}",
            Truncated m => $"Truncated through {m.Base} chosen {m.Chosen}",
            SnapshotRequest m => $"SnapshotRequest above {m.Above} piece {m.Index}",
            SnapshotPiece m => $"SnapshotPiece {m.Index + 1}/{m.Count} of {m.Base.Through}",
            SnapshotGone m => $"SnapshotGone {m.Slot}",
            PieceRequested m => $"PieceRequested by n{m.Peer} piece {m.Request.Index}",
            PeerServed m => $"PeerServed n{m.Peer}",
            PeerAhead m => $"PeerAhead n{m.Peer} {m.Chosen}",
            NotMember m => $"NotMember v{m.Version}",
            TakeOver m => $"TakeOver {m.Ballot}",
            HandOver m => $"HandOver{(m.To is { } to ? $" to n{to}" : "")}",
            Truncate m => $"Truncate {m.Base.Through}",
            Installed m => $"Installed {m.Base.Through}",
            Configured m =>
                $"Configured {string.Join(", ", m.ActiveConfigurations.Select(g => $"{g.Configuration} from {g.From}"))}",
            Reconfigure m => $"Reconfigure {m.Number} {m.Next}",
            ReconfigureRejected m => $"ReconfigureRejected {m.Number} {m.Reason}",
            Entries m => $"Entries {m.First} {string.Join(' ', m.Values.Select(Text))} chosen {m.Chosen}",
            LocallyAccepted m =>
                $"LocallyAccepted {m.Ballot} {m.First} {string.Join(' ', m.Values.Select(Text))} chosen {m.Chosen}",
            Learned m => $"Learned {m.Through}{(m.Missing.IsEmpty ? "" : $" missing {m.Missing.Length}")}",
            ElectionSeen m => $"ElectionSeen {m.Ballot}",
            Ping => "Ping",
            Pong => "Pong",
            LeaderSeen m => $"LeaderSeen {m.Ballot}",
            Propose m => $"Propose {m.Batch} x{m.Commands.Length}",
            ProposeRejected m => $"ProposeRejected {m.Batch} {m.Reason}",
            ReadBarrierRequest m => $"ReadBarrierRequest {m.Number} promised {m.Promised}",
            BeginRead m => $"BeginRead {m.Number} at n{m.Leader}",
            ReadRequested m => $"ReadRequested {m.Number} by n{m.Requester} promised {m.Promised}",
            ReadBarrier m => $"ReadBarrier {m.Number} {m.Slot}",
            ReadBarrierRejected m => $"ReadBarrierRejected {m.Number} {m.Reason}",
            _ => message.ToString(),
        };
}
