using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace PaxosStore.Embedded;

/// <summary>
/// Starts the member before the other hosted services and stops it after them, so that they can release their locks.
/// Fails when the member fails, which stops the host by default.
/// </summary>
internal sealed class MemberService(
    EmbeddedMember member,
    IOptions<EmbeddedOptions> options,
    ILogger<EmbeddedMember> logger
) : BackgroundService, IHostedLifecycleService
{
    private static readonly TimeSpan WarnAfter = TimeSpan.FromSeconds(10);

    public Task StartingAsync(CancellationToken cancellationToken) =>
        member.Local?.Listening.WaitAsync(cancellationToken) ?? Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => member.DisposeAsync().AsTask();

    protected override Task ExecuteAsync(CancellationToken stoppingToken) =>
        member.Role is RemoteMembers remote ? remote.ReportAsync(stoppingToken) : WatchMemberAsync(stoppingToken);

    private async Task WatchMemberAsync(CancellationToken stoppingToken)
    {
        var patience = Task.Delay(WarnAfter, stoppingToken);
        await Task.WhenAny(member.Ready, member.Failed, patience);
        if (patience.IsCompletedSuccessfully)
        {
            logger.NotReady();
        }

        await Task.WhenAny(member.Failed, Task.Delay(Timeout.InfiniteTimeSpan, stoppingToken));
        if (!member.Failed.IsCompleted)
        {
            return;
        }

        // The host stops after the exception, but with exit code 0, and systemd's Restart=on-failure would not act.
        if (options.Value.OwnsProcess)
        {
            Environment.ExitCode = 1;
        }

        // A failed member must stop serving, even if the host ignores the exception. The stop is not awaited, so that
        // the host logs the reason before its consequences.
        _ = member.DisposeAsync().AsTask();
        throw new InvalidOperationException($"The embedded PaxosStore member has failed: {await member.Failed}");
    }
}
