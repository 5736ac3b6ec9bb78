using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Disk.Values;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Disk.Snapshots;

/// <summary>
/// Slowly reads the snapshot and the values from the disk, past the page cache. It finds damage while the memory and
/// the peers still have good copies, and before a start or a client needs the bytes.
/// </summary>
internal sealed class Scrubber(Routes routes, SnapshotFiles files, KvStateMachine state, ILogger log)
{
    private const int BytesPerTick = 1 << 20;

    // Each read counts as at least this many bytes of BytesPerTick. Otherwise small values would cause a burst of disk
    // reads in each tick.
    private const int MinReadBytes = 16 << 10;

    private static readonly TimeSpan TickInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FirstDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan Pause = TimeSpan.FromMinutes(10);

    private bool _hasSeenSnapshot;

    /// <summary>Scrubs until the member stops, and then throws <see cref="OperationCanceledException"/>.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        await Task.Delay(FirstDelay, stopping).ConfigureAwait(false);
        while (true)
        {
            using (var pass = CheckSnapshot().Concat(ValueScrub.Run(files.Values, state)).GetEnumerator())
            {
                while (await AdvanceAsync(pass, stopping).ConfigureAwait(false))
                {
                    await Task.Delay(TickInterval, stopping).ConfigureAwait(false);
                }
            }

            await Task.Delay(Pause, stopping).ConfigureAwait(false);
        }
    }

    /// <summary>Runs one step on its own thread. A stop does not wait for it, because the disk may hang.</summary>
    private static Task<bool> AdvanceAsync(IEnumerator<int> pass, CancellationToken stopping) =>
        OwnThread.RunAsync(() => Advance(pass), stopping).WaitAsync(stopping);

    private static bool Advance(IEnumerator<int> pass)
    {
        for (var bytes = 0; bytes < BytesPerTick; bytes += Math.Max(pass.Current, MinReadBytes))
        {
            if (!pass.MoveNext())
            {
                return false;
            }
        }

        return true;
    }

    /// <summary>
    /// Checks the newest snapshot. If it is damaged, requests a new one from the intact state in memory.
    /// </summary>
    private IEnumerable<int> CheckSnapshot()
    {
        if (FindNewest() is not { } manifest)
        {
            if (_hasSeenSnapshot)
            {
                Replace("the snapshot is missing or unreadable");
            }

            yield break;
        }

        _hasSeenSnapshot = true;
        foreach (var (bytes, damage) in files.Scrub(manifest))
        {
            if (damage is not null)
            {
                // Report the damage unless a newer snapshot has replaced this one meanwhile, which also makes reads
                // fail.
                if (FindNewest()?.Encode().AsSpan().SequenceEqual(manifest.Encode()) != false)
                {
                    Replace(damage);
                }

                yield break;
            }

            yield return bytes;
        }
    }

    private SnapshotManifest? FindNewest()
    {
        try
        {
            return files.List() is [var newest, ..] ? newest : null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or FormatException)
        {
            // The caller treats this as a missing snapshot. If the error was transient, it only writes one needlessly.
            return null;
        }
    }

    private void Replace(string damage)
    {
        log.SnapshotDamaged(damage);
        routes.Forward(new SnapshotNeeded(), Role.Learner);
    }
}
