using PaxosStore.AkkaNet;
using PaxosStore.AkkaNet.Downing;
using PaxosStore.AkkaNet.Persistence;
using PaxosStore.AkkaNet.Sessions;
using PaxosStore.Client;

namespace PaxosStore.Cli.AkkaState;

/// <summary>What the store knows about one Akka cluster.</summary>
internal sealed record AkkaCluster(string System, AkkaNode[] Nodes, AkkaWork[] Work, Exclusion? LastDowning)
{
    /// <param name="layout">The folders.</param>
    /// <param name="records">The keys of all clusters.</param>
    /// <param name="leases">The keys of all leases, at the same revision.</param>
    internal static IEnumerable<AkkaCluster> ReadAll(
        KeyLayout layout,
        IReadOnlyList<Entry> records,
        IReadOnlyList<Entry> leases
    ) =>
        from entry in records
        group entry by StreamKeys.FolderOf(layout.Clusters, entry.Key) into folder
        where folder.Key is not null
        select Read(layout, folder.Key![layout.Clusters.Length..^1], [.. folder], leases);

    private static AkkaCluster Read(KeyLayout layout, string system, Entry[] records, IReadOnlyList<Entry> leases)
    {
        var prefix = layout.Cluster(system);
        var stored = Array.Find(records, entry => entry.Key == prefix + KeyLayout.RosterKey);
        var roster = stored is null ? null : DowningJson.Parse(stored, DowningJson.Default.Roster);
        var sessions = ReadFolder(KeyLayout.SessionFolder);
        var stopping = ReadFolder(KeyLayout.StoppingFolder).Select(key => key.Node).ToHashSet();
        var withSession = sessions.Select(key => key.Node).ToHashSet();
        var nodes = withSession.Union(roster?.Survivors ?? []).Order(StringComparer.Ordinal);

        // A node that downs itself deletes the key of its session before its leases end.
        var holders = sessions.DistinctBy(key => key.LeaseId).ToDictionary(key => key.LeaseId, key => key.Node);
        var work =
            from entry in leases
            let held = LeaseKey.Parse(layout.Leases, system, entry)
            where held is not null
            group entry by (
                Held: held,
                Node: holders.GetValueOrDefault(entry.LeaseId) ?? LeaseKey.OwnerOf(entry)
            ) into same
            select new AkkaWork(same.Key.Held!, same.Key.Node, same.Count());
        return new AkkaCluster(
            system,
            [.. nodes.Select(node => new AkkaNode(node, StateOf(node)))],
            [
                .. work.OrderBy(one => one.Held.IsShard)
                    .ThenBy(one => one.Held.Name, StringComparer.Ordinal)
                    .ThenBy(one => one.Node, StringComparer.Ordinal),
            ],
            roster?.LastDowning
        );

        string StateOf(string node) =>
            !withSession.Contains(node) ? "no session"
            : stopping.Contains(node) ? "stopping"
            : roster is null || roster.Survivors.Contains(node) ? "running"
            : roster.Downed.Contains(node) ? "downed"
            : "not recorded";

        // A lease with its own time to live has a further session, whose key continues after a slash.
        (string Node, long LeaseId)[] ReadFolder(string folder) =>
            [
                .. from entry in records
                let key = entry.Key.ToString()
                where key.StartsWith(prefix + folder, StringComparison.Ordinal)
                select (key[(prefix + folder).Length..].Split('/')[0], entry.LeaseId),
            ];
    }
}

internal sealed record AkkaNode(string Name, string State);

/// <summary>A singleton, or all shards of one type on one node.</summary>
internal sealed record AkkaWork(HeldWork Held, string Node, int Count);
