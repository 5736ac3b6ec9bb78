using System.Diagnostics;
using Akka.Actor;

namespace PaxosStore.Testing.Application;

/// <summary>
/// A singleton, entity or daemon that knows nothing of leases, and prints when it works. Its mailbox always has half a
/// minute of work, so Akka's own stop message comes too late.
/// </summary>
internal sealed class PlainWorker : ReceiveActor
{
    private const int Backlog = 150;

    private static readonly TimeSpan WorkTime = TimeSpan.FromMilliseconds(200);

    public PlainWorker(string name)
    {
        var instance = $"{Environment.ProcessId}#{Self.Path.Uid}";
        ReceiveAsync<Job>(job =>
        {
            var now = Stopwatch.GetTimestamp();
            if (!Pauses.HasJustWoken)
            {
                Console.WriteLine(new PlainWork(name, instance, now));
            }

            Self.Tell(job, Self);
            return Task.Delay(WorkTime);
        });

        // These messages only start the entity.
        Receive<string>(_ => { });
    }

    protected override void PreStart()
    {
        for (var i = 0; i < Backlog; i++)
        {
            Self.Tell(new Job(), Self);
        }
    }

    private sealed record Job;
}
