using System.Diagnostics;
using Microsoft.Extensions.Configuration;
using PaxosStore.Client;

namespace PaxosStore.Extensions;

internal sealed record StoreConfigurationSource(
    IPaxosStoreClient Store,
    string Prefix,
    bool IsOptional,
    Action<Exception>? OnError
) : IConfigurationSource
{
    public IConfigurationProvider Build(IConfigurationBuilder builder) => new StoreConfigurationProvider(this);
}

/// <summary>Loads and watches the keys under a prefix. Keys changed by one transaction are updated together.</summary>
internal sealed class StoreConfigurationProvider(StoreConfigurationSource source) : ConfigurationProvider, IDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    private readonly KeyRange _range = KeyRange.Prefix(source.Prefix);
    private readonly CancellationTokenSource _disposed = new();

    // Store keys are case-sensitive and configuration keys are not. If two keys differ only in case, the last one in
    // ordinal order wins.
    private readonly SortedDictionary<string, string> _values = new(StringComparer.Ordinal);
    private Task? _watchTask;

    public override void Load()
    {
        if (_watchTask is not null)
        {
            return;
        }

        long? revision = null;
        try
        {
            // Configuration has no asynchronous way to load.
            revision = ReadAllAsync().GetAwaiter().GetResult();
        }
        catch (PaxosStoreException e) when (source.IsOptional && e.Error == StoreError.Unavailable)
        {
            ReportError(e);
        }

        _watchTask = Task.Run(() => WatchWithRetriesAsync(revision));
    }

    public void Dispose() => _disposed.Cancel();

    private async Task WatchWithRetriesAsync(long? revision)
    {
        while (!_disposed.IsCancellationRequested)
        {
            try
            {
                await ApplyChangesAsync(revision ?? await ReadAllAsync());
            }
            catch (Exception) when (_disposed.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e)
            {
                ReportError(e);
                if (e is ObjectDisposedException)
                {
                    return;
                }
            }

            revision = null;
            await Task.Delay(RetryDelay, _disposed.Token);
        }
    }

    private async Task<long> ReadAllAsync()
    {
        var result = await source.Store.RangeAsync(new RangeOperation(_range), _disposed.Token).ConfigureAwait(false);
        _values.Clear();
        foreach (var entry in result.Entries)
        {
            _values[entry.Key.ToString()] = entry.Value.ToString();
        }

        Publish();
        return result.Revision;
    }

    private async Task ApplyChangesAsync(long revision)
    {
        var request = new WatchRequest(_range) { FromRevision = revision + 1 };
        await foreach (var batch in source.Store.WatchAsync(request, _disposed.Token))
        {
            foreach (var (kind, entry, _) in batch.Events)
            {
                if (kind == WatchEventKind.Put)
                {
                    _values[entry.Key.ToString()] = entry.Value.ToString();
                }
                else
                {
                    _values.Remove(entry.Key.ToString());
                }
            }

            if (batch.Events.Count > 0)
            {
                Publish();
            }
        }
    }

    private void Publish()
    {
        var data = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (var (key, value) in _values)
        {
            data[key[source.Prefix.Length..].Replace('/', ':')] = value;
        }

        Data = data;
        try
        {
            OnReload();
        }
        catch (AggregateException e)
        {
            // A change listener threw, for example on an invalid value. Keep watching, since a later change may fix it.
            ReportError(e);
        }
    }

    private void ReportError(Exception error)
    {
        if (source.OnError is { } onError)
        {
            onError(error);
        }
        else
        {
            Trace.TraceWarning($"The configuration below '{source.Prefix}' was not reloaded: {error.Message}");
        }
    }
}
