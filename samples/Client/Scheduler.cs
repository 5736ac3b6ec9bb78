using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using PaxosStore.Client;
using PaxosStore.Extensions;

namespace ClientSample;

internal sealed class Scheduler(IPaxosStoreClient store, IHostEnvironment host, ILogger<Scheduler> logger)
    : LeaderService(store, "sample/elections/scheduler", logger)
{
    protected override string CandidateName => host.ApplicationName;

    protected override async Task LeadAsync(StoreLock leadership, CancellationToken cancellationToken)
    {
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1));
        while (await timer.WaitForNextTickAsync(cancellationToken))
        {
            await leadership.ProclaimAsync($"{CandidateName} is working", cancellationToken);
        }
    }
}
