using PaxosStore.Kv;
using PaxosStore.Kv.History;

namespace PaxosStore.Api;

/// <summary>Gives callers this member's observation of the cluster. It needs no quorum.</summary>
internal sealed class HealthMonitor(
    IKvStore store,
    IStatusSource source,
    CallerCertificates callers,
    SignInMonitor signIns,
    TimeProvider time
)
{
    private const int MaxLargest = 3;

    private static readonly TimeSpan LargestMaxAge = TimeSpan.FromSeconds(10);

    private readonly Lock _gate = new();
    private (DataPart[] Parts, long At)? _largest;

    /// <param name="withNames">Whether the caller may learn the names of keys and clients.</param>
    public Observation Observe(bool withNames)
    {
        var observation = source.Observe();
        if (observation.Own.State is not null && store.HasState)
        {
            observation = observation with { NearLimits = NearLimit.Find(store.View, withNames) };
        }

        var isAlmostFull = observation.Own.State is { IsAlmostFull: true } or { IsShortOfMemory: true };
        return withNames
            ? observation with
            {
                Largest = isAlmostFull ? FindLargest() : null,
                Callers = callers.List(),
                ActiveClients = signIns.ListActive(),
            }
            : observation.WithoutNames();
    }

    /// <inheritdoc cref="Observe"/>
    public Diagnosis Diagnose(bool withNames) => new([Observe(withNames)], ports: [], time.GetUtcNow());

    /// <summary>Keeps the result for a while, because any client may ask for it.</summary>
    private DataPart[] FindLargest()
    {
        lock (_gate)
        {
            if (_largest is not { } known || time.GetElapsedTime(known.At) > LargestMaxAge)
            {
                var parts = Inventory.FindLargest(store.View, MaxLargest);
                _largest = (Array.ConvertAll(parts, part => new DataPart(part.Name, part.Bytes)), time.GetTimestamp());
            }

            return _largest.Value.Parts;
        }
    }
}
