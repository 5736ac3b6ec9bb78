using System.Text.Json;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Model;

namespace PaxosStore.Api.Consul.Agent;

/// <summary>
/// Holds the current <see cref="HostState"/>, and keeps it on the disk. A registration is durable before it takes
/// effect. A new status takes effect at once and is written afterwards, so that a slow disk delays no health check.
/// </summary>
internal sealed class HostStore : BackgroundService
{
    private const string FileName = "host.json";
    private const string BootIdPath = "/proc/sys/kernel/random/boot_id";
    private const int MaxBytes = 16 << 20;
    private static readonly TimeSpan SaveInterval = TimeSpan.FromMilliseconds(200);

    private readonly Lock _stateGate = new();
    private readonly Lock _diskGate = new();
    private readonly AgentDirectory _directory;
    private readonly AgentOptions _options;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly LogThrottle _logThrottle;
    private readonly long _startedAt;
    private TaskCompletionSource _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile HostState _current;
    private volatile DefinitionFiles _files;
    private volatile bool _isKnown;
    private HostState? _saved;

    /// <exception cref="IOException">The saved state is unreadable.</exception>
    public HostStore(
        DefinitionFiles files,
        AgentDirectory directory,
        AgentOptions options,
        TimeProvider time,
        ILogger<HostStore> logger
    )
    {
        _files = files;
        _directory = directory;
        _options = options;
        _time = time;
        _logger = logger;
        _logThrottle = new LogThrottle(time);
        _startedAt = time.GetTimestamp();
        BootOwner = $"{(File.Exists(BootIdPath) ? File.ReadAllText(BootIdPath).Trim() : "")}@{options.Address}";
        Owner = directory.GetOrCreateId() ?? BootOwner;
        _current = HostState.Create(ConsulIds.NewUuid(), [], []);
        if (directory.Read(FileName, SavedJson.Default.SavedHost) is { } saved)
        {
            // Under another name, this is another node, such as a host that was made from a copy of the disk.
            var id = ConsulNames.AreEqual(saved.Node, options.NodeName) ? saved.NodeId : _current.NodeId;
            _current = HostState.Create(id, saved.Services, saved.Checks).WithFiles(files, now: TimeSpan.Zero);
            _isKnown = true;
        }
    }

    /// <summary>Gets what tells this host from an earlier one of its name.</summary>
    internal string Owner { get; }

    /// <summary>
    /// Gets the <see cref="Owner"/> of this host without a data directory. The address alone would not do, because a
    /// cloud gives a new machine the address of a dead one, and derives the name from it.
    /// </summary>
    internal string BootOwner { get; }

    internal HostState Current => _current;

    internal DefinitionFiles Files => _files;

    /// <summary>Gets whether the agent has read its state from the disk, or has adopted the catalog's.</summary>
    internal bool IsKnown => _isKnown;

    /// <summary>Gets the agent's uptime.</summary>
    internal TimeSpan Now => _time.GetElapsedTime(_startedAt);

    /// <summary>
    /// Gets the turn to write this node's entries in the catalog. A registration goes to the catalog first and to the
    /// state afterwards. A repair in between would take it for a dead instance, and remove it.
    /// </summary>
    internal SemaphoreSlim CatalogTurn { get; } = new(1);

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken);
        SaveIfChanged();
    }

    public override void Dispose()
    {
        base.Dispose();
        CatalogTurn.Dispose();
    }

    /// <summary>Returns a task that completes when the state is no longer <paramref name="seen"/>.</summary>
    internal Task WaitForChangeAsync(HostState seen)
    {
        lock (_stateGate)
        {
            return ReferenceEquals(seen, _current) ? _changed.Task : Task.CompletedTask;
        }
    }

    /// <summary>Changes the state at once. The disk follows within a moment.</summary>
    internal void Update(Func<HostState, HostState> change)
    {
        lock (_stateGate)
        {
            var next = change(_current);
            if (!ReferenceEquals(next, _current))
            {
                _current = next;
                _changed.SetResult();
                _changed = new(TaskCreationOptions.RunContinuationsAsynchronously);
            }
        }
    }

    /// <summary>Changes the state after the change is on the disk.</summary>
    /// <param name="change">Returns the next state. It may run more than once.</param>
    /// <param name="mayGrow">Whether the limit of the state's size applies.</param>
    /// <param name="isWithdrawal">
    /// Whether the change takes effect even if the disk fails. The next sync would otherwise send traffic to a service
    /// that is shutting down.
    /// </param>
    /// <exception cref="ConsulException">The state would be too large, or the disk has failed.</exception>
    internal void Commit(Func<HostState, HostState> change, bool mayGrow, bool isWithdrawal)
    {
        lock (_diskGate)
        {
            var before = _current;
            var next = change(before);
            var content = Serialize(next);

            // Outputs do not count. No limit refuses them, so those of one program could block all registrations.
            if (mayGrow && content.Length > MaxBytes && Serialize(next.WithoutOutputs()).Length > MaxBytes)
            {
                throw ConsulException.ServerError("The agent has too many services and checks: deregister some");
            }

            try
            {
                _directory.Write(FileName, content);
            }
            catch (Exception e) when (AgentDirectory.IsFailure(e))
            {
                if (isWithdrawal)
                {
                    Update(change);
                }

                var outcome = isWithdrawal ? "; the change is in effect, but a restart may undo it" : "";
                throw ConsulException.ServerError($"The agent can't write to its data directory: {e.Message}{outcome}");
            }

            _saved = next;
            Update(state => ReferenceEquals(state, before) ? next : change(state));
        }
    }

    /// <inheritdoc cref="HostState.Adopt"/>
    internal HostState Adopt(NodeEntries entries)
    {
        lock (_stateGate)
        {
            Update(_ => HostState.Adopt(entries, Now).WithFiles(_files, Now));
            _isKnown = true;
            return Current;
        }
    }

    /// <summary>Reads the definition files again. An invalid file leaves the old definitions in place.</summary>
    /// <returns>An error message, or null.</returns>
    internal string? Reload()
    {
        try
        {
            var files = DefinitionFiles.Read(_options);
            files.Settings.RequireSameAs(_files.Settings);
            Update(state =>
            {
                _files = files;
                return _isKnown ? state.WithFiles(files, Now) : state;
            });
            return ReportFiles();
        }
        catch (IOException e)
        {
            _logger.FilesNotRead(e.Message);
            return e.Message;
        }
    }

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        if (_options.DataDirectory is null)
        {
            _logger.NoDataDirectory();
        }

        ReportFiles();
        using var timer = new PeriodicTimer(SaveInterval, _time);
        while (_options.DataDirectory is not null && await timer.WaitForNextTickAsync(stoppingToken))
        {
            SaveIfChanged();
        }
    }

    /// <summary>Logs what the files define, and returns why a part of it has no effect, or null.</summary>
    private string? ReportFiles()
    {
        var files = _files;
        if (files.Settings.ListIgnored(_options) is [_, ..] ignored)
        {
            var names = string.Join(", ", ignored);
            _logger.SettingsIgnored(names);
        }

        files.SkippedFiles.ForEach(_logger.FileSkipped);
        _logger.FilesRead(files.ServiceIds.Count, files.CheckIds.Count);
        var orphan = files.Checks.Find(check =>
            _isKnown && _current.FindCheck(check.Registration.Checks[0].Id) is null
        );
        if (orphan is null)
        {
            return null;
        }

        var error = $"{orphan.By.File}: ServiceID \"{orphan.Registration.Checks[0].ServiceId}\" does not exist";
        _logger.FilesNotRead(error);
        return error;
    }

    private void SaveIfChanged()
    {
        lock (_diskGate)
        {
            if (!_isKnown)
            {
                return;
            }

            var state = _current;
            try
            {
                if (_saved is null || !state.IsEssentially(_saved))
                {
                    _directory.Write(FileName, Serialize(state));
                }

                _saved = state;
            }
            catch (Exception e) when (AgentDirectory.IsFailure(e))
            {
                if (_logThrottle.ShouldLog(FileName))
                {
                    _logger.NotSaved(e.Message);
                }
            }
        }
    }

    private byte[] Serialize(HostState state) =>
        JsonSerializer.SerializeToUtf8Bytes(
            new SavedHost(_options.NodeName, state.NodeId, [.. state.Services.Values], [.. state.Checks.Values]),
            SavedJson.Default.SavedHost
        );
}
