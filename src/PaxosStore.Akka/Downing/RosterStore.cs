using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>Keeps the roster of one cluster and the answers to its roll call as JSON under a prefix.</summary>
internal sealed class RosterStore(IPaxosStoreClient client, string prefix)
{
    private readonly string _answerPrefix = prefix + KeyLayout.AnswerFolder;
    private readonly string _sessionPrefix = prefix + KeyLayout.SessionFolder;

    public string Key { get; } = prefix + KeyLayout.RosterKey;

    /// <summary>
    /// The keys that must be gone before the first node of a cluster is admitted. A node that downs itself gives up its
    /// session's key at once, but its leases only when their actors have stopped.
    /// </summary>
    public IReadOnlyList<KeyRange> FormerLeases { get; init; } = [];

    /// <summary>Returns the contents of the store, and the condition that the roster is still the same.</summary>
    public async Task<(Reading Reading, Condition IsUnchanged)> ReadAsync(
        TimeSpan now,
        bool withAnswers,
        CancellationToken cancellationToken
    )
    {
        var read = Transaction.Of(Operation.Get(Key), Operation.Get(KeyRange.Prefix(_sessionPrefix)));
        read = withAnswers ? read.Then(Operation.Get(KeyRange.Prefix(_answerPrefix))) : read;
        var result = await client.CommitAsync(read, cancellationToken).ConfigureAwait(false);
        var ranges = result.Results.Cast<RangeResult>().ToArray();
        var sessions = ranges[1]
            .Entries.ToDictionary(
                entry => entry.Key.ToString()[_sessionPrefix.Length..],
                entry => new SessionEntry(entry.LeaseId, entry.Value.ToString())
            );
        if (ranges[0].Entries is not [var stored])
        {
            return (new Reading(now, Roster.Empty, [], sessions), Condition.Missing(Key));
        }

        // The condition compares the value and not the revision. After a restore, a different roster could have the
        // same revision, and a decision based on the old roster would overwrite it.
        var answers = (withAnswers ? ranges[2].Entries : []).Select(entry =>
            DowningJson.Parse(entry, DowningJson.Default.Answer)
        );
        var roster = DowningJson.Parse(stored, DowningJson.Default.Roster);
        var isVoter = roster.Caller is not null && await IsVoterAsync(cancellationToken).ConfigureAwait(false);
        var reading = new Reading(now, roster, [.. answers], sessions) { IsVoter = isVoter };
        return (reading, Condition.Value(Key, stored.Value));
    }

    /// <summary>Carries out the write of a plan. Returns false if it has none, or if its premise has changed.</summary>
    public async Task<bool> TryWriteAsync(Condition isUnchanged, Plan plan, CancellationToken cancellationToken)
    {
        var write = plan switch
        {
            { Admission: { } admission } => Admit(isUnchanged, admission),
            { Roster: { } roster } => Transaction
                .If(isUnchanged)
                .Then(
                    Operation.Put(Key, Bytes.Json(Dated(roster), DowningJson.Default.Roster)),
                    Operation.Delete(KeyRange.Prefix(_answerPrefix))
                ),
            { Answer: { } answer } => Transaction
                .If(isUnchanged)
                .Then(Operation.Put(_answerPrefix + answer.Node, Bytes.Json(answer, DowningJson.Default.Answer))),
            _ => null,
        };
        return write is not null
            && (await client.CommitAsync(write, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    /// <summary>Takes a node out of the roster, so that a start after the stop of all nodes waits for nobody.</summary>
    public async Task LeaveAsync(string node, CancellationToken cancellationToken)
    {
        var hasLeft = false;
        while (!hasLeft)
        {
            var (reading, isUnchanged) = await ReadAsync(default, withAnswers: false, cancellationToken)
                .ConfigureAwait(false);
            var plan = new Plan { Roster = reading.Roster.Without([node]) };
            hasLeft =
                !reading.Roster.Survivors.Contains(node)
                || await TryWriteAsync(isUnchanged, plan, cancellationToken).ConfigureAwait(false);
        }
    }

    private static Roster Dated(Roster roster) =>
        roster.LastDowning is { At: null } last
            ? roster with
            {
                LastDowning = last with { At = DateTimeOffset.UtcNow },
            }
            : roster;

    private Transaction Admit(Condition isUnchanged, Admission admission)
    {
        var (node, session, sponsor) = admission;

        // A condition on the values of a range holds only if it does for each key.
        Condition[] isSponsored = sponsor is null
            ? [Condition.Value(KeyRange.Prefix(_sessionPrefix), ""), .. FormerLeases.Select(Condition.Missing)]
            : [Condition.Value(_sessionPrefix + sponsor, "", CompareOperator.NotEqual)];
        return Transaction
            .If([isUnchanged, .. isSponsored, Condition.LeaseId(_sessionPrefix + node, session.Id)])
            .Then(Operation.Put(_sessionPrefix + node, session.Label, session.Id));
    }

    private async Task<bool> IsVoterAsync(CancellationToken cancellationToken) =>
        client is PaxosStoreClient { IsEmbedded: true } member
        && (await member.Maintenance.GetStatusAsync(cancellationToken).ConfigureAwait(false)).IsVoting;
}
