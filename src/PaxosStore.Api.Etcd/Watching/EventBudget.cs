using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Watching;

/// <summary>The budget of one read of a watcher. It charges each event together with its part of the frame.</summary>
/// <param name="account">The account of the stream.</param>
/// <param name="sink">The sink that will send the events.</param>
/// <param name="yields">
/// Whether a large read fails in a nearly full member, instead of cancelling other clients.
/// </param>
internal sealed class EventBudget(RequestAccount account, FrameSink sink, bool yields) : IReadBudget
{
    private const long SmallReadBytes = 256 << 10;

    private long _bytes;

    /// <inheritdoc/>
    public void Charge(long allocatedBytes, long scannedBytes)
    {
        // A charge that allocates is for an event, and scannedBytes is then the event's size. Other charges are for
        // history that the read only skips, which adds nothing to the frame.
        var frameBytes = allocatedBytes > 0 ? sink.GetSendingBytes(scannedBytes) : 0;
        _bytes += allocatedBytes + frameBytes;
        var memory = account.Connection.Account;
        if (yields && _bytes > SmallReadBytes && memory.HeldBytes + frameBytes > memory.CapacityBytes / 16 * 15)
        {
            throw new KvException(KvErrorCode.Overloaded);
        }

        account.Charge(allocatedBytes, scannedBytes);
        account.Memory.ReserveReply(frameBytes);
    }
}
