namespace PaxosStore.Kv.Memory;

/// <summary>Meters a read of a view while it runs, and stops it by throwing.</summary>
public interface IReadBudget
{
    /// <summary>The work of visiting one record, in scanned bytes.</summary>
    const int VisitBytes = 32;

    /// <summary>
    /// Charges the next step of a read before it runs. A long read pauses here for other callers, so it must hold no
    /// lock.
    /// </summary>
    /// <param name="allocatedBytes">The memory that the step allocates and the reply keeps.</param>
    /// <param name="scannedBytes">
    /// The stored bytes that the step reads, but does not keep. <see cref="Metering"/> allows garbage for them.
    /// </param>
    void Charge(long allocatedBytes, long scannedBytes);
}
