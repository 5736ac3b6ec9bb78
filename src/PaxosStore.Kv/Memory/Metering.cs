namespace PaxosStore.Kv.Memory;

/// <summary>Compares what the runtime allocates for one piece of work with what the work is charged.</summary>
public interface IMeasurement : IDisposable
{
    /// <summary>Adds bytes that the work has been charged, as memory or as time. Thread-safe.</summary>
    void Charge(long bytes);

    /// <summary>Checks the work so far, and starts again from zero.</summary>
    /// <param name="subject">Names the work in a report.</param>
    void Check(object subject);
}

/// <summary>The kinds of work that <see cref="Metering"/> measures.</summary>
public enum MeteredWork
{
    /// <summary>One batch of the log, with its expiries. It runs on one thread.</summary>
    Batch,

    /// <summary>A request, a stream or a dashboard view. It follows the execution context across threads.</summary>
    Request,
}

/// <summary>
/// Lets tests check every charge against the runtime's own counters, so that no code can forget one. A member runs
/// without a meter.
/// </summary>
public static class Metering
{
    /// <summary>Gets or sets the function that starts to measure the caller's work, or null.</summary>
    public static Func<MeteredWork, IMeasurement>? Meter { get; set; }

    /// <summary>Gets or sets a callback for the bytes that the running work has allocated for a bounded pool.</summary>
    public static Action<int>? PoolGrown { get; set; }
}
