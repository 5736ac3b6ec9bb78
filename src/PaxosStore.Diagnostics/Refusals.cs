namespace PaxosStore.Diagnostics;

/// <summary>What a member lacked when it refused a request or closed a connection.</summary>
public enum RefusalCause
{
    /// <summary>The memory for clients was used up.</summary>
    Memory = 0,

    /// <summary>The member had too many connections.</summary>
    Connections = 1,

    /// <summary>A shared queue or table was full.</summary>
    Capacity = 2,

    /// <summary>The quota, the memory for keys or the disks were full.</summary>
    Space = 3,

    /// <summary>A client took so long over its reply or its handshake that the member needed the resources.</summary>
    Stalled = 4,
}

/// <summary>The recent refusals of a member that have one cause.</summary>
/// <param name="Cause">The cause.</param>
/// <param name="Count">Their number since the last pause of <see cref="ReportedFor"/>.</param>
public sealed record Refusals(RefusalCause Cause, long Count)
{
    /// <summary>Gets how long a member reports a cause after its last refusal.</summary>
    public static TimeSpan ReportedFor => TimeSpan.FromMinutes(2);
}
