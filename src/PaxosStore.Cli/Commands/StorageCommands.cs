using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that free space.</summary>
internal static class StorageCommands
{
    private static readonly TimeSpan DefragTimeout = TimeSpan.FromDays(1);

    private static readonly Argument<long> Revision = Symbols.IntegerOperand(
        "REVISION",
        "The oldest revision to keep.",
        min: 0
    );

    internal static CtlCommand CreateCompact() =>
        CtlCommand.Online("compact", "Discard the key history before a revision.", CompactAsync, [Revision]);

    internal static CtlCommand CreateDefrag() =>
        CtlCommand.Online(
            "defrag",
            "Release unused space on each endpoint.",
            DefragAsync,
            [CommonOptions.WholeCluster]
        );

    private static async Task<int> CompactAsync(Session session)
    {
        var revision = session.Get(Revision);
        await session.Client.Maintenance.CompactAsync(revision, session.Cancellation);
        session.Output.Result($"compacted revision {revision}", new JsonObject { ["compacted"] = revision });
        return Ctl.Success;
    }

    private static async Task<int> DefragAsync(Session session)
    {
        var rows = new List<DefragRow>();

        // Defragment sequentially, so that only one member's disk is busy at a time.
        foreach (var probe in await MemberProbe.SendToAllAsync(session))
        {
            var failure = probe.Failure ?? await TryDefragAsync(session, probe.Endpoint);
            var row = new DefragRow(
                probe.Endpoint.Authority,
                failure is null ? null : Hints.Explain(failure, session.Cluster)
            );
            rows.Add(row);
            if (row.Error is not null)
            {
                session.Output.Warn($"error: {row.Endpoint}: {row.Error}");
            }
            else if (!session.Output.IsJson)
            {
                session.Output.Line($"{row.Endpoint}: done");
            }
        }

        if (session.Output.IsJson)
        {
            session.Output.Json(rows.ToArray());
        }

        return rows.TrueForAll(row => row.Error is null) ? Ctl.Success : Ctl.Failure;
    }

    private static async Task<PaxosStoreException?> TryDefragAsync(Session session, Uri endpoint)
    {
        try
        {
            await session.Cluster.Connect(endpoint, DefragTimeout).Maintenance.DefragmentAsync(session.Cancellation);
            return null;
        }
        catch (PaxosStoreException e)
        {
            return e;
        }
    }

    internal sealed record DefragRow(string Endpoint, string? Error);
}
