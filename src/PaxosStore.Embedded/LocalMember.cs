using System.Diagnostics.Metrics;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Logging;
using PaxosStore.Api.Etcd;
using PaxosStore.Backups;
using PaxosStore.Client;
using PaxosStore.Formats.S3;
using PaxosStore.Node;
using PaxosStore.Server.Hosting;

namespace PaxosStore.Embedded;

/// <summary>A member in this process, with its API and its backups.</summary>
internal sealed class LocalMember : IInstanceRole, IAsyncDisposable
{
    private readonly PaxosMember _member;
    private readonly ScheduledBackups? _backups;
    private readonly ClientCertificates _certificates;
    private readonly EtcdApiOptions _etcd;
    private readonly ApiApplication _api;
    private readonly Lazy<Task> _stop;

    internal LocalMember(
        EmbeddedOptions options,
        ILoggerFactory loggers,
        IMeterFactory? meters,
        JournalDatabaseFactory? databases,
        BackupBucketFactory? buckets,
        CancellationToken stopping = default
    )
    {
        var settings = EmbeddedSettings.From(options, databases, buckets);
        var log = loggers.CreateLogger("PaxosStore.Node");
        _backups = settings.Backups is { } schedule ? new ScheduledBackups(schedule, log) : null;
        var trace = loggers.CreateLogger(PaxosMember.TraceCategory);
        _certificates = new ClientCertificates(
            settings.ClientTls,
            settings.Member,
            [.. settings.Member.ListenClientUrls.Where(MemberSettings.IsTls)],
            log,
            TimeProvider.System
        );
        _member = StartWithCertificates(settings, () =>
            PaxosMember.Start(settings.Member, log, meters, _backups, trace, stopping)
        );
        _etcd = settings.Etcd;
        _backups?.Start(_member);
        _api = new ApiApplication(_member, settings, _certificates, loggers);
        User = options.User;
        _stop = new Lazy<Task>(() => Task.Run(StopCoreAsync));
    }

    public Task Ready => _member.Ready;

    public Task<string> Failed => _member.Failed;

    /// <summary>Completes when the member accepts connections. Fails if its client port is taken.</summary>
    internal Task Listening => _api.Started;

    /// <summary>Completes when a stopped member has released its directory and its ports.</summary>
    internal Task Released => _member.Released;

    /// <inheritdoc cref="EmbeddedOptions.User"/>
    internal string? User { get; }

    /// <summary>The member behind the API.</summary>
    internal PaxosMember Engine => _member;

    public ValueTask DisposeAsync() => new(_stop.Value);

    public async Task<HealthCheckResult> CheckHealthAsync(
        HealthCheckContext context,
        CancellationToken cancellationToken = default
    )
    {
        try
        {
            await GetApiAsync(cancellationToken);
        }
        catch (IOException e)
        {
            return HealthCheckResult.Unhealthy(e.Message);
        }

        return await Probes.FindUnreadyAsync(_member.Store, _etcd, cancellationToken) is [_, ..] failures
            ? HealthCheckResult.Unhealthy(string.Join("; ", failures))
            : HealthCheckResult.Healthy("The member serves.");
    }

    /// <summary>Creates a client that calls members of this process directly.</summary>
    /// <param name="members">The members. The list may replace one that was restarted.</param>
    /// <param name="loggers">Receives the client's log.</param>
    internal static PaxosStoreClient CreateClient(IReadOnlyList<LocalMember> members, ILoggerFactory loggers) =>
        new(
            new PaxosStoreClientOptions
            {
                // These URLs only name the members in errors, logs and telemetry.
                Endpoints = [.. Enumerable.Range(1, members.Count).Select(number => $"http://embedded:{number}")],
                LocalMembers = [.. members.Select((_, index) => new DirectChannel(() => members[index]))],
                LoggerFactory = loggers,
            }
        );

    /// <summary>Makes the disposal resemble a crash: the member goes silent at once, and hands nothing over.</summary>
    internal void Abort()
    {
        _member.Abort();
        _api.Abort();
    }

    /// <summary>Waits until the member's API has started. It continues on the thread pool.</summary>
    /// <exception cref="IOException">The member has failed or stopped.</exception>
    internal async Task<ApiApplication> GetApiAsync(CancellationToken cancellationToken)
    {
        await _api
            .Started.WaitAsync(cancellationToken)
            .ConfigureAwait(ConfigureAwaitOptions.ForceYielding | ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
        var reason =
            _member.Failed.IsCompleted ? $"the member has failed: {await Failed}"
            : _api.Started.Exception is { } error ? $"the member has failed: {error.GetBaseException().Message}"
            : _stop.IsValueCreated ? "the member stopped"
            : null;
        return reason is null ? _api : throw new IOException(reason);
    }

    /// <summary>
    /// A wrong certificate file must stop the start before the member has written any file. A generated certificate
    /// lies in the data directory, which the member must have locked and examined first.
    /// </summary>
    private PaxosMember StartWithCertificates(EmbeddedSettings settings, Func<PaxosMember> start)
    {
        PaxosMember? member = null;
        try
        {
            member = settings.ClientTls.Settings.IsSelfSigned ? start() : null;
            _certificates.Open();
            return member ?? start();
        }
        catch
        {
            _certificates.Dispose();
            member?.DisposeAsync().AsTask().GetAwaiter().GetResult();
            throw;
        }
    }

    private async Task StopCoreAsync()
    {
        using (_certificates)
        await using (_member)
        await using (_backups)
        {
            await _api.DisposeAsync();
        }
    }
}
