using System.Collections.Concurrent;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Model;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Renews the host's lease, and makes the catalog equal to the host's state. Each sync compares the two, so one
/// mechanism covers an outage, a restore, a removed node and a changed file.
/// </summary>
internal sealed class SyncLoop(
    ServerClient client,
    HostStore host,
    KnownRights rights,
    AgentOptions options,
    TimeProvider time,
    ILogger<SyncLoop> logger
) : BackgroundService
{
    // One exchange each to see the catalog, to see the repairs, and to report the results of the repaired checks.
    private const int MaxExchanges = 3;
    private const int MaxConcurrentRepairs = 16;

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AttemptTimeout = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan MaxReplyTime = TimeSpan.FromMinutes(5);
    private static readonly TimeSpan RefusalPause = TimeSpan.FromSeconds(5);

    private readonly LogThrottle _logThrottle = new(time);
    private readonly SemaphoreSlim _wake = new(0);
    private readonly SemaphoreSlim _attempt = new(1);
    private TaskCompletionSource<string?> _next = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private ConcurrentDictionary<string, Refusal> _refusals = [];
    private Task _saving = Task.CompletedTask;
    private NodeEntries? _entries;
    private TimeSpan _outputsDueAt;
    private TimeSpan? _secondSince;
    private bool _isInSync;
    private bool _hasLeft;

    /// <summary>Raised after each attempt, with the reason of its failure or null.</summary>
    public event Action<string?>? Attempted;

    /// <summary>Gets why the servers have refused definitions of the files at the last sync.</summary>
    internal IEnumerable<string> RefusedFiles =>
        Volatile
            .Read(ref _refusals)
            .Where(refusal => refusal.Value.Write.By is { File.Length: > 0 })
            .Select(refusal => $"{refusal.Key}: {refusal.Value.Reason}");

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken);
        await _saving;
        rights.Save();
    }

    public override void Dispose()
    {
        base.Dispose();
        _wake.Dispose();
        _attempt.Dispose();
    }

    /// <summary>Starts a sync soon. The task has the reason of its failure, or null.</summary>
    internal Task<string?> RequestAsync()
    {
        var next = Volatile.Read(ref _next).Task;
        if (_wake.CurrentCount == 0)
        {
            _wake.Release();
        }

        return next;
    }

    /// <summary>Removes the node from the catalog, and ends the syncs, which would bring it back.</summary>
    /// <exception cref="ConsulException">A server has refused the removal.</exception>
    /// <exception cref="HttpRequestException">No server has answered. The agent goes on.</exception>
    internal async Task LeaveAsync(CancellationToken aborted)
    {
        await _attempt.WaitAsync(aborted);
        try
        {
            // The turn is kept for good, because a registration would create the node again.
            await host.CatalogTurn.WaitAsync(aborted);
            try
            {
                var write = CatalogWrite.Deregister(options.NodeName, serviceId: "", checkId: "", by: null);
                using var response = await client.PutAsync(write.Path, write.Body, write.By, aborted);
                _hasLeft = true;
            }
            finally
            {
                if (!_hasLeft)
                {
                    host.CatalogTurn.Release();
                }
            }
        }
        finally
        {
            _attempt.Release();
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            var start = host.Now;
            await _attempt.WaitAsync(stoppingToken);
            if (_hasLeft)
            {
                return;
            }

            var waiters = Interlocked.Exchange(ref _next, new(TaskCreationOptions.RunContinuationsAsynchronously));
            var failure = await TrySyncAsync(stoppingToken);
            _attempt.Release();

            // The lease must not wait for the disk.
            _saving = _saving.IsCompleted ? Task.Run(rights.Save, CancellationToken.None) : _saving;
            waiters.SetResult(failure);
            Attempted?.Invoke(failure);
            StopIfSecond(failure);
            var rest = Interval - (host.Now - start);
            await _wake.WaitAsync(rest > TimeSpan.Zero ? rest : TimeSpan.Zero, stoppingToken);
        }
    }

    /// <summary>A forgotten second agent would otherwise take the node at the next restart of the first.</summary>
    private void StopIfSecond(string? failure)
    {
        var isSecond =
            _entries is null && failure?.Contains(AgentProtocol.HostHasAgent, StringComparison.Ordinal) == true;
        _secondSince = isSecond ? _secondSince ?? host.Now : null;
        if (host.Now - _secondSince > AgentLease.Ttl)
        {
            throw new IOException(failure);
        }
    }

    private async Task<string?> TrySyncAsync(CancellationToken stopping)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        timeout.CancelAfter(AttemptTimeout);
        try
        {
            var hasWork = true;
            for (var exchange = 0; hasWork && exchange < MaxExchanges; exchange++)
            {
                hasWork = await SyncAsync(timeout);
            }

            return null;
        }
        catch (Exception e) when (ServerClient.IsFailure(e) || e is JsonException or ConsulException)
        {
            stopping.ThrowIfCancellationRequested();
            _isInSync = false;
            if (e is ConsulException { Status: StatusCodes.Status403Forbidden or StatusCodes.Status409Conflict })
            {
                rights.Forget();
            }

            var reason = ServerClient.Explain(e) + (e is OperationCanceledException ? client.GetAdvice() : "");
            if (_logThrottle.ShouldLog(reason))
            {
                logger.SyncFailed(reason);
            }

            return reason;
        }
    }

    /// <summary>Returns whether another exchange has something to do.</summary>
    private async Task<bool> SyncAsync(CancellationTokenSource timeout)
    {
        var before = host.Current;
        var reply = await ExchangeAsync(CreateRequest(before), timeout);
        var entries = _entries = reply.Entries ?? _entries!;
        rights.Apply(reply);
        var adopts = !host.IsKnown;
        if (adopts)
        {
            before = host.Adopt(entries);
        }

        host.Update(state => state.Learn(entries, before, host.Now));
        if (!_isInSync)
        {
            _isInSync = true;
            logger.LeaseHeld(options.NodeName);
        }

        var hasRepaired = await RepairAsync(entries, timeout.Token);
        return adopts || hasRepaired || (reply.Entries is not null && FindResults(host.Current).Length > 0);
    }

    /// <summary>
    /// Waits for a reply as long as the server still renews the lease. If slowness ended the wait, an agent on a thin
    /// link would ask for the same long reply again and again, and never report a result.
    /// </summary>
    private async Task<SyncReply> ExchangeAsync(SyncRequest request, CancellationTokenSource timeout)
    {
        using var response = await SendAsync(request, timeout.Token);
        var start = host.Now;
        var reply = ReadAsync(response, timeout.Token);
        while (await Task.WhenAny(reply, Task.Delay(Interval, time, timeout.Token)) != reply)
        {
            using var renewal = await SendAsync(
                request with
                {
                    Results = [],
                    Tokens = [],
                    OnlyRenews = true,
                },
                timeout.Token
            );
            if (host.Now - start < MaxReplyTime)
            {
                timeout.CancelAfter(Interval + AttemptTimeout);
            }
        }

        return await reply;
    }

    private Task<HttpResponseMessage> SendAsync(SyncRequest request, CancellationToken cancellation)
    {
        var body = JsonSerializer.SerializeToUtf8Bytes(request, AgentJson.Default.SyncRequest);
        return client.PutAsync(AgentProtocol.SyncPath, body, by: null, cancellation);
    }

    /// <summary>
    /// Decodes a reply as it arrives. Any service token can fill the node, and as escaped text those entries would
    /// take so much memory that a small agent died at every start.
    /// </summary>
    private static async Task<SyncReply> ReadAsync(HttpResponseMessage response, CancellationToken cancellation)
    {
        await using var json = await response.Content.ReadAsStreamAsync(cancellation);
        return (await JsonSerializer.DeserializeAsync(json, AgentJson.Default.SyncReply, cancellation))!;
    }

    private SyncRequest CreateRequest(HostState state)
    {
        var files = host.Files;
        var address = options.Address.ToString();
        string[] tags = ["lan", "wan", .. ServiceAddress.DefaultTags(address)];
        var addresses = new Dictionary<string, string>(files.TaggedAddresses);
        Array.ForEach(tags, tag => addresses.TryAdd(tag, address));
        var meta = new Dictionary<string, string>(files.NodeMeta) { ["consul-network-segment"] = "" };

        // After a failed sync, send no version. The store may have been replaced meanwhile, and the same version could
        // then stand for other entries.
        return new SyncRequest(
            new NodeDescription(state.NodeId, meta, addresses),
            host.IsKnown ? new FileManifest([.. files.ServiceIds], [.. files.CheckIds]) : null,
            _isInSync ? _entries!.Version : "",
            FindResults(state),
            rights.GetVersions(),
            options.HttpEndPoints[0].Port,
            _entries?.Files.Port,
            Owner: host.Owner,
            SeenOwner: _entries?.Files.Owner ?? host.BootOwner
        );
    }

    private CheckState[] FindResults(HostState state)
    {
        if (_entries is null)
        {
            return [];
        }

        // The outputs stay due until all are stored, because one request may not hold them all.
        var includesOutputs = host.Now >= _outputsDueAt;
        CheckState[] results =
        [
            .. new CatalogDifference(options.NodeName, state, _entries).FindResults(includesOutputs),
        ];
        if (includesOutputs && results.Length == 0)
        {
            _outputsDueAt = host.Now + CheckOutputs.Interval;
        }

        return results;
    }

    /// <summary>Returns whether it has changed the catalog.</summary>
    private async Task<bool> RepairAsync(NodeEntries entries, CancellationToken cancellation)
    {
        await host.CatalogTurn.WaitAsync(cancellation);
        try
        {
            var stages = new CatalogDifference(options.NodeName, host.Current, entries).FindRepairs();
            var refusals = new ConcurrentDictionary<string, Refusal>();
            var limits = new ParallelOptions
            {
                MaxDegreeOfParallelism = MaxConcurrentRepairs,
                CancellationToken = cancellation,
            };
            foreach (var stage in stages)
            {
                // One refused entry must not hold back the others.
                await Parallel.ForEachAsync(stage, limits, async (write, token) =>
                {
                    if ((FindRecentRefusal(write) ?? await TryWriteAsync(write, token)) is { } refusal)
                    {
                        refusals[write.Subject] = refusal;
                    }
                });
            }

            Volatile.Write(ref _refusals, refusals);
            return stages.Sum(stage => stage.Count) > refusals.Count;
        }
        finally
        {
            host.CatalogTurn.Release();
        }
    }

    private Refusal? FindRecentRefusal(CatalogWrite write) =>
        _refusals.GetValueOrDefault(write.Subject) is { } last
        && host.Now - last.At < RefusalPause
        && last.Write.By == write.By
        && last.Write.Body.SequenceEqual(write.Body)
            ? last
            : null;

    private async Task<Refusal?> TryWriteAsync(CatalogWrite write, CancellationToken cancellation)
    {
        try
        {
            using var response = await client.PutAsync(write.Path, write.Body, write.By, cancellation);
            logger.Repaired(write.Subject);
            return null;
        }
        catch (ConsulException e)
        {
            if (_logThrottle.ShouldLog(write.Subject))
            {
                logger.RepairRefused(write.Subject, e.Message);
            }

            if (e.Status == StatusCodes.Status403Forbidden && write.Fallback is { } fallback)
            {
                await TryWriteAsync(fallback, cancellation);
            }

            return new Refusal(write, e.Message, host.Now);
        }
    }

    private sealed record Refusal(CatalogWrite Write, string Reason, TimeSpan At);
}
