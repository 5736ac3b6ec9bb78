using PaxosStore.Consensus;

namespace PaxosStore.Simulator.Exploring;

/// <summary>
/// The durable records of a node. Journals with the same votes and the same recovered state are treated as equal.
/// </summary>
/// <param name="Id">Number of this disk state.</param>
/// <param name="Records">The journal.</param>
/// <param name="Promised">Highest ballot promised in any record.</param>
/// <param name="Votes">All votes ever written, with the numbers of their values.</param>
/// <param name="Held">The votes of an acceptor recovered from this disk, starting at slot 1.</param>
internal sealed record DiskState(
    int Id,
    JournalRecord[] Records,
    Ballot Promised,
    HashSet<(Slot Slot, Ballot Ballot, int Value)> Votes,
    (Ballot Ballot, int Value)[] Held
);

/// <summary>All disk states and records of an exploration.</summary>
internal sealed class Disks
{
    private readonly Fingerprint _fingerprint;
    private readonly Roles _roles;
    private readonly Dictionary<UInt128, int> _recordIds = [];
    private readonly List<JournalRecord> _records = [];
    private readonly Dictionary<(int Disk, int Record), DiskState> _longer = [];
    private readonly Dictionary<(UInt128 Recovered, UInt128 Votes), DiskState> _known = [];
    private readonly List<DiskState> _states = [];

    public Disks(Fingerprint fingerprint, Roles roles)
    {
        _fingerprint = fingerprint;
        _roles = roles;
    }

    public DiskState this[int id] => _states[id];

    public JournalRecord Record(int id) => _records[id];

    public int IdOf(JournalRecord record)
    {
        var key = _fingerprint.Of(record);
        if (_recordIds.TryGetValue(key, out var id))
        {
            return id;
        }

        _recordIds[key] = id = _records.Count;
        _records.Add(record);
        return id;
    }

    /// <summary>Returns the disk of an admitted member before the first ballot.</summary>
    public DiskState First(int node) => Of(node, [new AdmittedRecord()], Ballot.None, []);

    public DiskState With(int node, DiskState disk, int record)
    {
        if (_longer.TryGetValue((disk.Id, record), out var longer))
        {
            return longer;
        }

        var added = _records[record];
        var votes = new HashSet<(Slot, Ballot, int)>(disk.Votes);
        if (added is AcceptRecord a)
        {
            votes.Add((a.Slot, a.Ballot, _roles.ValueOf(a.Value)));
        }

        var ballot = added switch
        {
            PromiseRecord r => r.Ballot,
            AcceptRecord r => r.Ballot,
            _ => Ballot.None,
        };
        return _longer[(disk.Id, record)] = Of(
            node,
            [.. disk.Records, added],
            ballot > disk.Promised ? ballot : disk.Promised,
            votes
        );
    }

    private DiskState Of(int node, JournalRecord[] records, Ballot promised, HashSet<(Slot, Ballot, int)> votes)
    {
        var acceptor = _roles.Recovered(node, records);
        var key = (_fingerprint.Of(acceptor), _fingerprint.Of(votes));
        if (_known.TryGetValue(key, out var disk))
        {
            return disk;
        }

        _states.Add(
            _known[key] = disk = new DiskState(_states.Count, records, promised, votes, _roles.Votes(acceptor))
        );
        return disk;
    }
}
