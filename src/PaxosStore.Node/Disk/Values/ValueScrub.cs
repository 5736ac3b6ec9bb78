using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Node.Disk.Values;

/// <summary>
/// Reads all values that a state needs past the page cache, and reports the damaged ones for repair. It reads each file
/// from start to end, because a read for each small value would use up the operations of a cloud disk.
/// </summary>
internal static class ValueScrub
{
    private const int ReadBytes = 1 << 20;

    // The files whose values one scan of the state collects.
    private const int FilesPerScan = 8;

    /// <summary>Runs one pass over the files that exist now. It yields the size of each read.</summary>
    public static IEnumerable<int> Run(ValueFiles files, KvStateMachine state)
    {
        byte[] buffer = [];
        foreach (var group in files.All.Where(file => !file.IsRetired).Chunk(FilesPerScan))
        {
            var values = Collect(group, state);
            for (var first = 0; first < values.Count; )
            {
                var start = values[first].Location;
                var next = values.FindIndex(first + 1, entry =>
                    entry.Location + entry.Value.Length - start > ReadBytes
                );
                var range = values[first..(next < 0 ? values.Count : next)];
                var length = (int)(range[^1].Location + range[^1].Value.Length - start);
                buffer = buffer.Length >= length ? buffer : new byte[Math.Max(length, ReadBytes)];
                Check(files, range, buffer.AsSpan(0, length));
                first += range.Count;
                yield return length;
            }
        }
    }

    /// <summary>Returns the values that have reached some files, in the order of their locations.</summary>
    private static List<(LargeValue Value, long Location)> Collect(ValueFile[] group, KvStateMachine state)
    {
        var writtenBytes = group.ToDictionary(file => file.Number, file => file.WrittenBytes);
        try
        {
            using var pin = state.PinView();
            return
            [
                .. StoredValues
                    .Of(pin.View)
                    .Select(value => (Value: value, value.Location))
                    .Where(entry =>
                        ValueFile.OffsetOf(entry.Location)
                        < writtenBytes.GetValueOrDefault(ValueFile.NumberOf(entry.Location))
                    )
                    .OrderBy(entry => entry.Location),
            ];
        }
        catch (KvException e) when (e.Code == KvErrorCode.Compacted)
        {
            // The pin kept the scanned view readable, but the member cancels it when memory is short. Skip these files,
            // because the next pass checks them with a new pin.
            return [];
        }
    }

    /// <summary>After a read error it reports every value, and the repair finds out which are damaged.</summary>
    private static void Check(ValueFiles files, List<(LargeValue Value, long Location)> range, Span<byte> bytes)
    {
        var start = range[0].Location;
        var outcome = files.ReadStored(start, bytes);
        foreach (var (value, location) in outcome.IsFreed ? [] : range)
        {
            var stored = bytes.Slice((int)(location - start), value.Length);
            if (
                (outcome.Error is not null || LargeValue.ComputeHash(stored) != value.Hash)
                && !files.IsRepaired(location)
            )
            {
                files.OnDamaged(value, location);
            }
        }
    }
}
