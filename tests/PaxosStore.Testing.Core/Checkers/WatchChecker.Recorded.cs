using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Checkers;

// Checks the watchers of a recorded run after its end.
public sealed partial class WatchChecker
{
    /// <summary>Checks the replies to each subscription.</summary>
    public static Verdict Check(IEnumerable<Subscription> subscriptions, LogDump log)
    {
        var replay = new Replay(log);
        return new Verdict([.. subscriptions.SelectMany(subscription => Check(subscription, replay, log))]);
    }

    /// <summary>Checks a watcher of all keys from the first revision on, by the changes that it saw.</summary>
    public static Verdict Check(IReadOnlyList<KeyChange> seen, LogDump log)
    {
        var replay = new Replay(log);
        var known = replay.Events.ToLookup(e => e.Change);
        var stream = new WatchStream("", log.FirstRevision, 0);
        foreach (
            var revision in seen.Select(c =>
                known[c].FirstOrDefault(new SeenEvent(c.Revision, c.Key, c.Value, null, 0, 0)) with
                {
                    Previous = null,
                }
            )
        )
        {
            stream.Replies.Add(
                new WatchReply(0, WatchReplyKind.Events, log.LastRevision, [revision], IsFragment: true)
            );
        }

        return Check([new Subscription(0, "") { Streams = [stream], ToTheEnd = true }], log);
    }

    private static List<string> Check(Subscription subscription, Replay replay, LogDump log)
    {
        var violations = new List<string>();
        var member = "";
        var checker = new WatchChecker(subscription.Wants, subscription.WantsPrevious, Report);
        foreach (var e in replay.Events)
        {
            checker.Expect(e);
        }

        foreach (var stream in subscription.Streams)
        {
            member = stream.Member;
            checker.CheckStream(stream, log);
        }

        if (subscription.ToTheEnd)
        {
            checker.CheckEnd();
        }

        return violations;

        void Report(string guarantee, string what) =>
            violations.Add(
                $"{guarantee}: watcher {subscription.Watcher} of '{subscription.Prefix}' at {member}: {what}"
            );
    }

    private void CheckStream(WatchStream stream, LogDump log)
    {
        if (stream.Start != 0)
        {
            Begin(stream.Start);
        }
        else if (stream.Replies.Find(reply => reply.Kind == WatchReplyKind.Created) is { } created)
        {
            Begin(created.Revision + 1);
        }

        var discarded = log.FindDiscarded();
        foreach (var reply in stream.Replies)
        {
            var isProgress = reply.Kind is WatchReplyKind.Events or WatchReplyKind.Progress;
            if (isProgress && _start < discarded.Before && reply.Revision >= discarded.Before)
            {
                report(
                    "resumable",
                    $"a watch from {_start} went on to {reply.Revision}, and was not told of the restore"
                );
            }

            var requested = log.Compactions.Where(c => c.Call <= reply.Time).Select(c => c.Revision);
            switch (reply.Kind)
            {
                case WatchReplyKind.Events:
                    SeenEvent[] known = [.. reply.Events.Where(e => !discarded.Contains(e.Revision))];
                    if (known.Length > 0)
                    {
                        CheckEvents(reply with { Events = known }, requested.DefaultIfEmpty().Max());
                    }

                    break;
                case WatchReplyKind.Progress:
                    CheckProgress(reply.Revision, log.LastRevision);
                    break;
                case WatchReplyKind.Canceled when reply.CompactRevision > 0:
                    var isRestore = reply.CompactRevision == discarded.Before && reply.Time >= log.Restore!.Call;
                    CheckCompaction(reply.CompactRevision, isRestore || requested.Contains(reply.CompactRevision));
                    break;
            }
        }
    }
}
