namespace PaxosStore.Node.Tests.Lifecycle.Startup;

/// <summary>
/// Provides the data directories of a one-member and a three-member cluster, with snapshots and truncated journals.
/// </summary>
public sealed class StoppedClusters : IAsyncLifetime
{
    /// <summary>Number of acknowledged keys: <c>k0</c>, <c>k1</c>, and so on.</summary>
    internal const int Keys = 220;

    private const string Options = "snapshot-count = 40, heartbeat-interval = 50ms, election-timeout = 400ms";

    private readonly Dictionary<int, InProcessCluster> _clusters = [];

    /// <summary>Gets the data directory of another member, as a source of mismatched files.</summary>
    internal string OtherMember => _clusters[3].DirectoryOf("b");

    public Task InitializeAsync() => Task.WhenAll(FillAsync(1), FillAsync(3));

    public Task DisposeAsync() => Task.WhenAll(_clusters.Values.Select(cluster => cluster.DisposeAsync().AsTask()));

    internal static string[] Names(int size) => size == 1 ? ["a"] : ["a", "b", "c"];

    internal static string Value(int key) => $"{key}".PadRight(250, '.');

    /// <summary>Returns a stopped copy of a cluster.</summary>
    internal InProcessCluster Copy(int size)
    {
        var copy = new InProcessCluster(Options);
        foreach (var name in Names(size))
        {
            copy.SetPeerUrl(name, _clusters[size].PeerUrl(name));
            DiskDamage.Copy(_clusters[size].DirectoryOf(name), copy.DirectoryOf(name));
        }

        return copy;
    }

    private static long LastSegment(string directory) =>
        Convert.ToInt64(Path.GetFileNameWithoutExtension(DiskDamage.Segments(directory)[^1]), 16);

    private async Task FillAsync(int size)
    {
        var cluster = await InProcessCluster.FormAsync(Options, Names(size));
        lock (_clusters)
        {
            _clusters[size] = cluster;
        }

        for (var i = 0; i < Keys; i++)
        {
            await cluster.PutAsync("a", $"k{i}", Value(i));
        }

        await cluster.EventuallyAsync("the journals are truncated", () => Names(size).All(cluster.IsTruncated));
        await cluster.StopAsync("a");

        // A slow member puts several votes into one write, so its files have lower numbers. If those are numbers that
        // "a" has truncated, "a" never reads such a file, and sees only that one of its own is missing.
        while (size > 1 && LastSegment(cluster.DirectoryOf("b")) < LastSegment(cluster.DirectoryOf("a")))
        {
            await cluster.PutAsync("b", "filler", Value(0));
        }

        await Task.WhenAll(Names(size)[1..].Select(cluster.StopAsync));
        foreach (var directory in Names(size).Select(cluster.DirectoryOf))
        {
            var segments = DiskDamage.Segments(directory);
            Assert.True(segments.Length >= 3, "the journal must have at least three segments");
            File.Copy(segments[0], Path.Combine(directory, "journal", "spare"), overwrite: true);

            // A kill leaves unfinished files, and no record of where the journal ends.
            await File.WriteAllTextAsync(Path.Combine(directory, "snapshots", "9999.state.part"), "unfinished");
            await File.WriteAllTextAsync(Path.Combine(directory, "identity.part"), "unfinished");
            DiskDamage.SetIdentityField(directory, "last-write", LastSegment(directory));
        }
    }
}
