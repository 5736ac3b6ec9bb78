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
    /// <summary>Ends the reloads, like disposing the configuration.</summary>
    internal CancellationToken Stopping { get; init; }

    public IConfigurationProvider Build(IConfigurationBuilder builder) => new StoreConfigurationProvider(this);
}

/// <summary>Loads and watches the keys under a prefix. Keys changed by one transaction are updated together.</summary>
internal sealed class StoreConfigurationProvider(StoreConfigurationSource source) : ConfigurationProvider, IDisposable
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan OptionalLoadTimeout = TimeSpan.FromSeconds(2);

    private readonly string _prefix = source.Prefix.EndsWith('/') ? source.Prefix : source.Prefix + "/";
    private readonly CancellationTokenSource _stop = CancellationTokenSource.CreateLinkedTokenSource(source.Stopping);

    // Completes when Load may return. Load reports the errors before that, and OnError those after it.
    private readonly TaskCompletionSource _loaded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task? _observer;

    // This blocks, because IConfigurationProvider has no asynchronous Load.
    public override void Load()
    {
        _observer ??= Task.Run(ObserveAsync);
        Task.WaitAny([_loaded.Task, _observer], source.IsOptional ? OptionalLoadTimeout : Timeout.InfiniteTimeSpan);
        if (_loaded.TrySetResult())
        {
            ReportError(new TimeoutException("The store has not answered yet. The values will load when it does."));
        }

        _loaded.Task.GetAwaiter().GetResult();
    }

    public void Dispose() => _stop.Cancel();

    private async Task ObserveAsync()
    {
        while (!_stop.IsCancellationRequested)
        {
            try
            {
                await foreach (var state in source.Store.ObserveAsync(KeyRange.Prefix(_prefix), _stop.Token))
                {
                    Publish(state);
                    _loaded.TrySetResult();
                }
            }
            catch (Exception) when (_stop.IsCancellationRequested)
            {
                return;
            }
            catch (Exception e)
            {
                var isTolerated = source.IsOptional && e is PaxosStoreException { Error: StoreError.Unavailable };
                if (!isTolerated && _loaded.TrySetException(e))
                {
                    return;
                }

                ReportError(e);
                _loaded.TrySetResult();
                if (e is ObjectDisposedException)
                {
                    return;
                }
            }

            await Task.Delay(RetryDelay, _stop.Token);
        }
    }

    private void Publish(RangeState state)
    {
        // Store keys are case-sensitive and configuration keys are not. If two keys differ only in case, the last one
        // in key order wins.
        var data = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        foreach (var (key, entry) in state.Entries)
        {
            // Consul's tools store a folder as an empty key that ends with a slash. As a setting, it would bind as one
            // more item of a list, or as a dictionary's entry without a name.
            var (name, text) = (key.ToString(), entry.Value.ToString());
            if (text.Length > 0 || !name.EndsWith('/'))
            {
                // A value that comes from a file may begin with a byte order mark.
                data[name[_prefix.Length..].Replace('/', ':')] = text is ['\uFEFF', .. var rest] ? rest : text;
            }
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
