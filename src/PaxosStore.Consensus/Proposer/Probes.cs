namespace PaxosStore.Consensus;

/// <summary>
/// Tracks the probes that a member has sent since it last followed a leader or began a ballot. The member repeats its
/// probe because one may be lost. On a slow link the answers arrive after the repetition, so they still count.
/// </summary>
internal sealed class Probes
{
    private const int MaxRemembered = 256;

    private readonly Dictionary<long, TimeSpan> _sentAt = [];
    private readonly Dictionary<MemberId, ProbeAnswer> _answers = [];
    private long _number;

    /// <summary>Forgets all probes, so that their answers no longer count.</summary>
    public void Clear()
    {
        _sentAt.Clear();
        _answers.Clear();
    }

    /// <summary>Records and returns the next probe.</summary>
    public Probe Next(TimeSpan now)
    {
        _sentAt[++_number] = now;
        _sentAt.Remove(_number - MaxRemembered);
        return new Probe(_number);
    }

    /// <summary>Records an answer. Returns when its probe was sent, or null if the answer does not count.</summary>
    public TimeSpan? Add(MemberId from, ProbeAnswer m)
    {
        if (!_sentAt.TryGetValue(m.Number, out var sentAt) || m.Number < _answers.GetValueOrDefault(from)?.Number)
        {
            return null;
        }

        _answers[from] = m;
        return sentAt;
    }

    /// <summary>Returns the members whose latest answer grants a probe or a later one.</summary>
    public HashSet<MemberId> GetGrants(long number) =>
        [
            .. _answers
                .Where(answer => answer.Value.Granted && answer.Value.Number >= number)
                .Select(answer => answer.Key),
        ];
}
