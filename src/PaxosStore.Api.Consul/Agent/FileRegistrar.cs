using System.Text.Json;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>Registers the definition files: at startup, on reload, and when the store has lost the node.</summary>
internal sealed class FileRegistrar(
    DefinitionFiles files,
    ServerClient client,
    AgentOptions options,
    TimeProvider time,
    ILogger<FileRegistrar> logger
) : BackgroundService
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly SemaphoreSlim _gate = new(1);
    private readonly LogThrottle _logThrottle = new(time);
    private DefinitionFiles _files = files;

    // The definitions that still need to be registered, or null for all. A retry skips the others, because a
    // registration restarts the TTL of its checks, and constant retries would keep a dead service passing.
    private List<FileDefinition>? _unregistered;
    private bool _isRegistrationRequested;
    private bool _isReloadRequested;

    public override void Dispose()
    {
        base.Dispose();
        _gate.Dispose();
    }

    /// <summary>Returns the script that the files define for a check, or null.</summary>
    internal ScriptCheck? FindScript(string checkId) => Volatile.Read(ref _files).Scripts.GetValueOrDefault(checkId);

    internal void RequestRegistration() => Volatile.Write(ref _isRegistrationRequested, true);

    internal void RequestReload() => Volatile.Write(ref _isReloadRequested, true);

    /// <summary>
    /// Returns an error message, or null on success. An invalid file leaves the old definitions in place.
    /// </summary>
    internal async Task<string?> RegisterAsync(bool rereads, CancellationToken cancellation)
    {
        await _gate.WaitAsync(cancellation);
        try
        {
            if (rereads)
            {
                _files = DefinitionFiles.Read(options.ConfigDirectory, options.EnableLocalScriptChecks);
                _files.IgnoredSettings.ForEach(logger.SettingIgnored);
            }

            if (Interlocked.Exchange(ref _isRegistrationRequested, false) || rereads)
            {
                _unregistered = null;
            }

            if (_unregistered is not [])
            {
                await SendAsync(cancellation);
                logger.FilesRegistered(_files.ServiceIds.Count, _files.CheckIds.Count);
            }

            return null;
        }
        catch (Exception e) when (e is HttpRequestException or IOException)
        {
            if (rereads || _logThrottle.ShouldLog(e.Message))
            {
                logger.FilesNotRegistered(e.Message);
            }

            return e.Message;
        }
        finally
        {
            _gate.Release();
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        _files.IgnoredSettings.ForEach(logger.SettingIgnored);
        using var timer = new PeriodicTimer(Interval, time);
        while (await timer.WaitForNextTickAsync(stoppingToken))
        {
            await RegisterAsync(Interlocked.Exchange(ref _isReloadRequested, false), stoppingToken);
        }
    }

    private async Task SendAsync(CancellationToken cancellation)
    {
        if (_unregistered is null)
        {
            var manifest = new FileManifest([.. _files.ServiceIds], [.. _files.CheckIds]);
            var body = JsonSerializer.SerializeToUtf8Bytes(manifest, AgentJson.Default.FileManifest);
            await client.PutAsync(AgentProtocol.ManifestPath, body, token: null, cancellation);
            _unregistered = [.. _files.Services, .. _files.Checks];
        }

        var refusals = new List<string>();
        foreach (var definition in _unregistered.ToList())
        {
            try
            {
                await client.PutAsync(definition.Route, definition.Body, definition.Token, cancellation);
                _unregistered.Remove(definition);
            }
            catch (HttpRequestException e) when (e.StatusCode is not null)
            {
                // One refused definition must not hold back the others.
                refusals.Add($"{definition.Source}: {e.Message}");
            }
        }

        if (refusals.Count > 0)
        {
            throw new HttpRequestException(string.Join("; ", refusals));
        }
    }
}
