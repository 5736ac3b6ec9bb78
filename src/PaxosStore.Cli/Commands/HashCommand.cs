using System.CommandLine;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;

namespace PaxosStore.Cli.Commands;

/// <summary>Compares the keys of the members.</summary>
internal static class HashCommand
{
    private static readonly Option<long?> Revision = Symbols.Integer(
        "--rev",
        "REVISION",
        "Revision to compare at (default: the latest that all members have applied).",
        min: 1
    );

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "hashkv",
            "Compare the key-value hashes of all endpoints.",
            RunAsync,
            [Revision, CommonOptions.WholeCluster],
            "Exits with code 1 if the hashes differ at the same revision or an endpoint is unreachable."
        );

    private static async Task<int> RunAsync(Session session)
    {
        var probes = await MemberProbe.SendToAllAsync(session);
        var lowest = probes.Min(probe => probe.Status?.Revision)
            ?? throw MemberProbe.CreateNoneAvailable(session, probes);
        var revision = session.Get(Revision) ?? lowest;
        var directory = await MemberDirectory.ReadNamesAsync(session, probes);
        var rows = await Task.WhenAll(probes.Select(probe => HashAsync(session, probe, directory, revision)));
        session.Output.Table(
            rows,
            new("endpoint", row => row.Endpoint),
            new("name", row => row.Name),
            new("revision", row => row.Revision),
            new("compacted", row => row.Compacted),
            new("hash", row => row.Hash),
            new("error", row => row.Error)
        );

        // Hashes are comparable only between members with the same compaction revision.
        var groups = rows.Where(row => row.Error is null).GroupBy(row => row.Compacted, row => row.Hash).ToArray();
        if (groups.Any(hashes => hashes.Distinct().Count() > 1))
        {
            throw new CtlException(
                "members differ at the same revision: stop writing, keep all data directories, and see "
                    + "docs/operate/recovery.md"
            );
        }

        if (groups.Length > 1)
        {
            throw new CtlException("a compaction ran during the check, so the hashes cannot be compared: try again");
        }

        return rows.All(row => row.Error is null) ? Ctl.Success : Ctl.Failure;
    }

    private static async Task<HashRow> HashAsync(
        Session session,
        MemberProbe probe,
        MemberDirectory directory,
        long revision
    )
    {
        var row = new HashRow(probe.Endpoint.Authority, null, revision, null, null, probe.Failure?.Reason);
        if (probe.Status is null)
        {
            return row;
        }

        row = row with { Name = directory.GetName(probe.Status.MemberId) };
        try
        {
            var hash = await probe.Client.Maintenance.HashAsync(revision, session.Cancellation);
            return row with { Compacted = hash.CompactRevision, Hash = hash.Hash };
        }
        catch (PaxosStoreException e) when (e.Error != StoreError.PermissionDenied)
        {
            return row with { Error = Hints.Explain(e, session.Cluster) };
        }
    }

    internal sealed record HashRow(
        string Endpoint,
        string? Name,
        long Revision,
        long? Compacted,
        uint? Hash,
        string? Error
    );
}
