using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Api;

/// <summary>
/// Gets the large values that a request has selected, and holds no thread while it waits for the disk. The selection
/// sees a buffer only after all buffers are filled. Before that, a buffer may hold the old data of another client.
/// </summary>
internal static class ValueLoader
{
    /// <summary>Charges the large values of a selection to the running read, awaits them, and computes.</summary>
    /// <exception cref="KvException">The member has no memory for a value, or can't read it.</exception>
    public static async ValueTask<T> LoadAsync<T>(
        this RequestAccount account,
        ILoadable<T> selected,
        CancellationToken disconnected
    )
    {
        List<LargeValue>? values = null;
        selected.FindLargeValues(ref values);
        return selected.Load(await ChargeAndReadAsync(account, values, disconnected));
    }

    /// <inheritdoc cref="LoadAsync{T}(RequestAccount, ILoadable{T}, CancellationToken)"/>
    public static async ValueTask<T[]> LoadAsync<T>(
        this RequestAccount account,
        IReadOnlyList<ILoadable<T>> selected,
        CancellationToken disconnected
    ) => Load(selected, await ChargeAndReadAsync(account, FindLargeValues(selected), disconnected));

    /// <summary>Awaits the large values of events, which their watcher has charged already.</summary>
    /// <exception cref="KvException">A value can't be read.</exception>
    public static async ValueTask<WatchBatch> LoadAsync(
        this RequestAccount account,
        WatchBatch batch,
        CancellationToken disconnected
    ) =>
        FindLargeValues(batch.Events) is { } values
            ? batch with
            {
                Events = Load(batch.Events, await ReadAsync(account, values, disconnected)),
            }
            : batch;

    /// <summary>Fills buffers. It completes at once if the page cache has all values.</summary>
    /// <exception cref="KvException">A value can't be read.</exception>
    public static ValueTask FillAsync(
        this RequestAccount account,
        Span<ValueCopy> copies,
        CancellationToken disconnected
    ) =>
        ValueCopy.FillFromCache(copies) is { IsEmpty: false } cold
            ? FetchAsync(account, new ColdValues(cold), disconnected)
            : default;

    private static List<LargeValue>? FindLargeValues<T>(IReadOnlyList<ILoadable<T>> selected)
    {
        List<LargeValue>? values = null;
        for (var i = 0; i < selected.Count; i++)
        {
            selected[i].FindLargeValues(ref values);
        }

        return values;
    }

    private static T[] Load<T>(IReadOnlyList<ILoadable<T>> selected, LoadedValues values)
    {
        var results = new T[selected.Count];
        for (var i = 0; i < results.Length; i++)
        {
            results[i] = selected[i].Load(values);
        }

        return results;
    }

    private static ValueTask<LoadedValues> ChargeAndReadAsync(
        RequestAccount account,
        List<LargeValue>? values,
        CancellationToken disconnected
    )
    {
        if (values is null)
        {
            return new(LoadedValues.None);
        }

        foreach (var value in values)
        {
            account.Charge(value.Length, scannedBytes: 0);
        }

        return ReadAsync(account, values, disconnected);
    }

    private static async ValueTask<LoadedValues> ReadAsync(
        RequestAccount account,
        List<LargeValue> values,
        CancellationToken disconnected
    )
    {
        var copies = new ValueCopy[values.Count];
        for (var i = 0; i < copies.Length; i++)
        {
            copies[i] = new ValueCopy(values[i], GC.AllocateUninitializedArray<byte>(values[i].Length));
        }

        await account.FillAsync(copies, disconnected);
        return new LoadedValues(copies);
    }

    /// <summary>Waits for the disk, and then for the request's next turn.</summary>
    /// <exception cref="KvException">A value can't be read.</exception>
    private static async ValueTask FetchAsync(RequestAccount account, ColdValues cold, CancellationToken disconnected)
    {
        try
        {
            await cold.FetchAsync(account.Connection, disconnected);
        }
        catch (KvException e) when (e.IsValueFreed && account.IsHandler)
        {
            // Garbage collection deleted a value while this read waited for the disk. The client may have asked for the
            // latest revision, for which "compacted" makes no sense, so return an error that it can retry.
            account.Connection.Refusals.ValueFreed(account.Connection.Remote);
            throw account.Outcome.Refuse(KvErrorCode.Overloaded);
        }
        catch (KvException e) when (account.Outcome.HasWritten)
        {
            throw account.Outcome.Refuse(e.Code);
        }

        await account.Clock.TakeTurnAsync(disconnected);
    }

    private sealed class LoadedValues(ValueCopy[] filled) : ILoadedValues
    {
        // A get or an event has one or two values, for which an index would cost more than it saves.
        private const int MaxSearchedValues = 16;

        private readonly ValueCopy[] _filled = filled;
        private readonly Dictionary<LargeValue, int>? _index = filled.Length > MaxSearchedValues ? Index(filled) : null;

        public static LoadedValues None { get; } = new([]);

        public ReadOnlyMemory<byte> GetBytes(LargeValue value)
        {
            for (var i = _index?.GetValueOrDefault(value) ?? 0; i < _filled.Length; i++)
            {
                if (_filled[i].Value.Equals(value))
                {
                    return _filled[i].Buffer;
                }
            }

            throw new InvalidOperationException("The read uses a value that it has not selected.");
        }

        private static Dictionary<LargeValue, int> Index(ValueCopy[] copies)
        {
            var index = new Dictionary<LargeValue, int>(copies.Length);
            for (var i = 0; i < copies.Length; i++)
            {
                index[copies[i].Value] = i;
            }

            return index;
        }
    }
}
