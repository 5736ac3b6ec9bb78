namespace PaxosStore.Consensus;

// This part of the class rebuilds the acceptor from its journal after a restart.
public sealed partial class Acceptor
{
    /// <summary>Replays the records of the journal, in the order written.</summary>
    public void Recover(IReadOnlyList<JournalRecord> records)
    {
        // A BaseRecord says that a snapshot has replaced the log through some slot. Apply the last such record first,
        // so that the replay below skips the votes for those slots instead of loading them into memory.
        for (var i = records.Count - 1; i >= 0; i--)
        {
            if (records[i] is not BaseRecord last)
            {
                continue;
            }

            _log.Rebase(last.Base);
            break;
        }

        foreach (var record in records)
        {
            Recover(record);
        }
    }

    private void Recover(JournalRecord record)
    {
        switch (record)
        {
            case PromiseRecord r:
                _promisedBallot = Max(_promisedBallot, r.Ballot);
                break;
            case AcceptRecord r:
                _promisedBallot = _rules.PromiseRecovered(r.Ballot, _promisedBallot);
                if (r.Slot > _log.Base)
                {
                    _log.Hold(r.Slot, r.Ballot, r.Value);
                }

                break;
            case LearnRecord r:
                if (r.Slot > _log.Base)
                {
                    _log.Hold(r.Slot, AcceptorLog.Decided, r.Value);
                }

                break;
            case ChosenRecord r:
                _log.MoveChosen(r.Chosen);
                _chosenRecorded = _log.Chosen;
                break;
            case BaseRecord r:
                _promisedBallot = Max(_promisedBallot, r.Promised);
                _log.MoveChosen(r.Chosen);
                _chosenRecorded = _log.Chosen;
                break;
            case PeerPositionRecord r:
                Positions.Recover(r);
                break;
            default:
                throw new ArgumentException($"Unknown journal record type {record.GetType().Name}.", nameof(record));
        }
    }
}
