using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace PaxosStore.Embedded;

/// <summary>
/// Starts the member before the other hosted services and stops it after them, so that they can release their locks.
/// Fails when the member fails, which stops the host by default.
/// </summary>
internal sealed class MemberService(EmbeddedMember member, ILogger<EmbeddedMember> logger)
    : BackgroundService,
        IHostedLifecycleService
{
    private static readonly TimeSpan WarnAfter = TimeSpan.FromSeconds(10);

    public Task StartingAsync(CancellationToken cancellationToken) => member.Listening.WaitAsync(cancellationToken);

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => member.DisposeAsync().AsTask();

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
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

        // A failed member must stop serving, even if the host ignores the exception. The stop is not awaited, so that
        // the host logs the reason before its consequences.
        _ = member.DisposeAsync().AsTask();
        throw new InvalidOperationException($"The embedded PaxosStore member has failed: {await member.Failed}");
    }
}
