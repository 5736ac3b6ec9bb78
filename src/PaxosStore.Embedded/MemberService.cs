using Microsoft.Extensions.Hosting;

namespace PaxosStore.Embedded;

/// <summary>
/// Starts the member before the other hosted services and stops it after them, so that they can release their locks.
/// Fails when the member fails, which stops the host by default.
/// </summary>
internal sealed class MemberService(EmbeddedMember member) : BackgroundService, IHostedLifecycleService
{
    public Task StartingAsync(CancellationToken cancellationToken) => member.OpenClientPortAsync(cancellationToken);

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => member.DisposeAsync().AsTask();

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        await Task.WhenAny(member.Failed, Task.Delay(Timeout.InfiniteTimeSpan, stoppingToken));
        if (!member.Failed.IsCompleted)
        {
            return;
        }

        // A failed member must stop serving, even if the host ignores the exception.
        await member.DisposeAsync();
        throw new InvalidOperationException($"The embedded PaxosStore member has failed: {await member.Failed}");
    }
}
