using System.CommandLine;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that print the past and the future changes of keys.</summary>
internal static class ChangeCommands
{
    private const int DefaultLimit = 100;
    private const int PreviewBytes = 200;

    private static readonly Option<long?> Revision = Symbols.Integer(
        "--rev",
        "REVISION",
        "Start at this revision (default: now).",
        min: 1
    );
    private static readonly Option<long?> Count = Symbols.Integer("--count", "N", "Exit after N changes.", min: 1);
    private static readonly Option<long?> Limit = Symbols.Integer(
        "--limit",
        "N",
        $"Print the newest N changes (default {DefaultLimit}).",
        min: 1,
        max: int.MaxValue
    );

    internal static CtlCommand CreateWatch() =>
        CtlCommand.Online(
            "watch",
            "Print changes as they happen.",
            WatchAsync,
            [KeySelection.Key, KeySelection.Prefix, Revision, Count],
            "Each change has a line with its revision, PUT or DELETE, and the key. The value of a PUT follows on the "
                + "next line. JSON output has one object per line. If a member fails, the watch continues at another "
                + "endpoint and misses no change."
        );

    internal static CtlCommand CreateHistory() =>
        CtlCommand.Online(
            "history",
            "Print the past changes of a key, oldest first.",
            PrintHistoryAsync,
            [KeySelection.Key, KeySelection.Prefix, Limit],
            "The history includes deleted keys and reaches back to the last compaction. A terminal shows the start of "
                + "each value, and a pipe receives the format of 'watch'. 'paxosctl get KEY --rev REVISION' prints one "
                + "version."
        );

    private static async Task<int> WatchAsync(Session session)
    {
        var remaining = session.Get(Count) ?? long.MaxValue;
        var changes = session.Client.WatchAsync(
            KeySelection.GetRange(session),
            session.Get(Revision) ?? 0,
            session.Cancellation
        );
        try
        {
            await foreach (var change in changes)
            {
                Print(session.Output, change);
                if (--remaining == 0)
                {
                    break;
                }
            }
        }
        catch (OperationCanceledException)
            when (session.Cancellation.IsCancellationRequested && session.Get(Count) is null)
        {
            // An interrupt is the normal end of a watch.
        }
        catch (PaxosStoreException e) when (e.CompactRevision > 0)
        {
            throw new CtlException(
                $"compaction removed the changes before revision {e.CompactRevision}: read the keys again, or watch "
                    + $"with --rev {e.CompactRevision}"
            );
        }

        return Ctl.Success;
    }

    private static async Task<int> PrintHistoryAsync(Session session)
    {
        var limit = (int)(session.Get(Limit) ?? DefaultLimit);
        var history = await session.Client.GetHistoryAsync(KeySelection.GetRange(session), limit, session.Cancellation);
        if (history.HasMore)
        {
            session.Output.Warn($"note: there are older changes; raise --limit to see them");
        }
        else if (history.CompactRevision > 0)
        {
            session.Output.Warn(
                $"note: compaction removed the older versions before revision {history.CompactRevision}"
            );
        }

        if (session.Output.IsJson)
        {
            session.Output.Json(history.Events.Select(EntryJson.From).ToArray());
        }
        else if (history.Events.Count == 0)
        {
            session.Output.Warn($"{session.Get(KeySelection.Key)} has no stored changes");
        }
        else if (session.Output.IsTerminal)
        {
            session.Output.Table(
                history.Events,
                new("revision", change => change.Entry.ModRevision),
                new("event", GetKind),
                new("key", change => Format.Escape(change.Entry.Key.Memory.Span)),
                new("value", change => Preview(change.Entry.Value))
            );
        }
        else
        {
            foreach (var change in history.Events)
            {
                Print(session.Output, change);
            }
        }

        return Ctl.Success;
    }

    private static void Print(Printer output, WatchEvent change)
    {
        if (output.IsJson)
        {
            output.JsonLine(EntryJson.From(change));
            return;
        }

        Bytes start = $"{change.Entry.ModRevision} {GetKind(change)} ";
        output.Bytes((byte[])[.. start.Memory.Span, .. change.Entry.Key.Memory.Span]);
        if (change.Kind == WatchEventKind.Put)
        {
            output.Bytes(change.Entry.Value);
        }
    }

    private static string GetKind(WatchEvent change) => change.Kind == WatchEventKind.Put ? "PUT" : "DELETE";

    private static string Preview(Bytes value) =>
        value.Length <= PreviewBytes
            ? Format.Escape(value.Memory.Span)
            : $"{Format.Escape(value.Memory.Span[..PreviewBytes])}... ({Units.Size(value.Length)})";
}
