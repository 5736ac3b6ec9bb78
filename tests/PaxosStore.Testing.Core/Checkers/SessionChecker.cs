using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Checkers;

/// <summary>
/// Checks the sessions and locks of all APIs by the clients' times and fencing tokens. A session must last until its
/// timeout after the call of its last acknowledged renewal, or until its client first tries to close it. It must keep a
/// lock for as long, or until its client first tries to release it. A violation begins with the name of the rule:
/// <list type="bullet">
/// <item><c>exclusive</c>: a lock is not granted while another session must still hold it;</item>
/// <item><c>token</c>: each holder has a higher fencing token than the holders before it;</item>
/// <item><c>early</c>: a session neither ends nor loses its lock while it must still last;</item>
/// <item><c>final</c>: a session that has ended is not renewed, and neither gets nor holds a lock;</item>
/// <item><c>expires</c>: every session ends, even if its client abandons it.</item>
/// </list>
/// A restore excuses nothing. A key that it brings back has a new token, so the session in its value does not hold it.
/// </summary>
public static class SessionChecker
{
    /// <summary>Checks the operations. With <paramref name="allEnded"/> every session must have ended.</summary>
    public static Verdict Check(IReadOnlyList<SessionOperation> operations, bool allEnded)
    {
        var sessions = operations.GroupBy(o => o.Session).Select(g => new Session(g.Key, [.. g])).ToArray();
        var inspections = operations.Where(o => o is { Step: SessionStep.Inspect, Reply: not null }).ToArray();
        var holds = sessions.SelectMany(s => s.Holds).ToArray();
        return new Verdict([
            .. holds.GroupBy(h => h.Grant.Lock).SelectMany(CheckSuccession),
            .. holds.SelectMany(h => CheckKept(h, inspections)),
            .. sessions.SelectMany(s => CheckEnd(s, inspections)),
            .. sessions.Where(s => allEnded && s.KnownEnd == Operation.Never).Select(s => $"expires: {s} never ended"),
        ]);
    }

    /// <summary>Checks that the order of the tokens is a possible order of the holders.</summary>
    private static IEnumerable<string> CheckSuccession(IEnumerable<Hold> ofLock)
    {
        var holds = ofLock.OrderBy(h => h.Token).ToArray();
        foreach (var (index, later) in holds.Index())
        {
            foreach (var earlier in holds.Take(index))
            {
                if (earlier.Token == later.Token)
                {
                    yield return $"token: {later} has the same token as {earlier}";
                }
                else if (later.Grant.Return < earlier.Grant.Call)
                {
                    yield return $"token: {earlier} was requested after {later} was granted";
                }
                else if (later.Grant.Return < earlier.EarliestEnd)
                {
                    var overlap = Format(earlier.EarliestEnd - later.Grant.Return);
                    yield return $"exclusive: {later} was granted {overlap} before {earlier} could end";
                }
            }
        }
    }

    private static IEnumerable<string> CheckKept(Hold hold, SessionOperation[] inspections) =>
        inspections
            .Where(o => o.Lock == hold.Grant.Lock && o.Call > hold.Grant.Return && o.Return < hold.EarliestEnd)
            .Where(o => !hold.IsFoundBy(o))
            .Take(1)
            .Select(o =>
                $"early: the holder was {o.Reply!.Holder ?? "nobody"} {Format(hold.EarliestEnd - o.Return)} before "
                + $"{hold} could end"
            );

    private static IEnumerable<string> CheckEnd(Session session, SessionOperation[] inspections)
    {
        if (session.KnownEnd < session.EarliestEnd)
        {
            yield return $"early: {session} had ended {Format(session.EarliestEnd - session.KnownEnd)} too early";
        }

        var signsOfLife = session
            .Operations.Where(o => o is { Step: SessionStep.Renew or SessionStep.Acquire, Reply.Succeeded: true })
            .Concat(inspections.Where(session.IsFoundBy));
        if (signsOfLife.FirstOrDefault(o => o.Call > session.KnownEnd) is { } late)
        {
            yield return $"final: {late.Step} found {session} {Format(late.Call - session.KnownEnd)} after its end";
        }
    }

    private static string Format(long nanoseconds) => $"{nanoseconds / 1e6:F0} ms";

    private sealed record Hold(SessionOperation Grant, long EarliestEnd)
    {
        public long Token => Grant.Reply!.Token;

        public bool IsFoundBy(SessionOperation inspection) =>
            inspection.Reply is { } reply
            && reply.Holder == Grant.Session
            && (reply.Token == 0 || reply.Token == Token);

        public override string ToString() => $"{Grant.Lock} of {Grant.Api} session {Grant.Session} (token {Token})";
    }

    private sealed class Session
    {
        public Session(string id, SessionOperation[] operations)
        {
            Id = id;
            Operations = operations;
            var expiry = operations
                .Where(o => o is { Step: SessionStep.Open or SessionStep.Renew, Reply.Succeeded: true })
                .Select(o => o.Call + (long)o.Reply!.Timeout.TotalNanoseconds)
                .DefaultIfEmpty(0)
                .Max();
            EarliestEnd = Math.Min(expiry, FirstCall(SessionStep.Close));
            KnownEnd = operations
                .Where(o =>
                    o
                        is { Step: SessionStep.Close, Reply: not null }
                            or { Step: SessionStep.Renew, Reply.Succeeded: false }
                )
                .Select(o => o.Return)
                .DefaultIfEmpty(Operation.Never)
                .Min();
        }

        public string Id { get; }

        public SessionOperation[] Operations { get; }

        /// <summary>Gets the time until which the session must last.</summary>
        public long EarliestEnd { get; }

        /// <summary>Gets the time of the first reply that reported the session's end.</summary>
        public long KnownEnd { get; }

        public IEnumerable<Hold> Holds =>
            Operations
                .Where(o => o.IsGrant)
                .Select(o => new Hold(o, Math.Min(EarliestEnd, FirstCall(SessionStep.Release))));

        public bool IsFoundBy(SessionOperation inspection) =>
            inspection.Reply!.Holder == Id
            && (inspection.Reply.Token == 0 || Holds.Any(hold => hold.IsFoundBy(inspection)));

        public override string ToString() => $"{Operations[0].Api} session {Id}";

        private long FirstCall(SessionStep step) =>
            Operations.Where(o => o.Step == step).Select(o => o.Call).DefaultIfEmpty(Operation.Never).Min();
    }
}
