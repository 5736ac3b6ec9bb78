namespace PaxosStore.Consensus;

/// <summary>Counts the requests of each peer's learner whose replies the host is still reading from the disk.</summary>
/// <remarks>
/// That learner gets no pong meanwhile. A pong would overtake the reply, so the learner would take a slow disk for a
/// lost message, and fetch the data twice. If the disk hangs, the learner leaves this member like any silent one.
/// </remarks>
/// <param name="options">The timeouts.</param>
internal sealed class DiskReads(PaxosOptions options)
{
    private readonly Dictionary<MemberId, (int Count, TimeSpan ChangedAt)> _reads = [];

    public void Begin(MemberId peer, TimeSpan now) => _reads[peer] = (Count(peer, now) + 1, now);

    public void End(MemberId peer, TimeSpan now)
    {
        if (Count(peer, now) is > 1 and var count)
        {
            _reads[peer] = (count - 1, now);
        }
        else
        {
            _reads.Remove(peer);
        }
    }

    public bool IsReadingFor(MemberId peer, TimeSpan now) => Count(peer, now) > 0;

    // The count expires, because a learner that has not started yet drops the requests for snapshots without a reply.
    private int Count(MemberId peer, TimeSpan now) =>
        _reads.TryGetValue(peer, out var reads) && now - reads.ChangedAt < 2 * options.SilenceLimit ? reads.Count : 0;
}
