using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Recipes;

/// <summary>A call that waits in a queue. On failure, it removes its waiting entry, and any lease that it created.</summary>
/// <remarks>
/// Calls with the same lease share one entry, so a late clean-up could take a lock from its holder:
/// <list type="number">
/// <item>A client waits at a member that stalls. It gives up, and retries at another member.</item>
/// <item>The retry finds the entry of the first call, and gets the lock.</item>
/// <item>The first member wakes and deletes the entry, so the next client holds the lock too.</item>
/// </list>
/// The retry may use its library's own recipe, which only reads the entry. So a clean-up leaves an entry that is first:
/// its lease holds the lock, as if the call had succeeded and its reply were lost. If the clean-up comes first, a retry
/// through this service joins again.
/// </remarks>
/// <param name="caller">The store.</param>
/// <param name="name">The queue.</param>
/// <param name="value">The value that the entry's key must have, or null if any will do.</param>
/// <param name="cancellation">Cancelled when the call ends.</param>
internal sealed class QueueCall(
    CallerStore caller,
    ReadOnlyMemory<byte> name,
    ReadOnlyMemory<byte>? value,
    CancellationToken cancellation
)
{
    private readonly KeyQueue _queue = new(caller);
    private QueueEntry? _entry;

    /// <summary>Joins the queue, and waits until the entry is first. Returns null if the entry was deleted.</summary>
    /// <param name="lease">The client's lease, or 0 to grant a new lease.</param>
    /// <param name="time">The clock for the renewals of a new lease, and for the clean-up.</param>
    internal async Task<QueueHead?> AcquireAsync(long lease, TimeProvider time)
    {
        await using var session = await QueueLease.OpenAsync(caller, lease, time, cancellation);
        QueueHead? head = null;
        try
        {
            do
            {
                head = await TryAcquireAsync(session.Id);
            } while (head is null && _entry is { IsNew: false });

            return head;
        }
        catch (KvException e) when (e.Code == KvErrorCode.LeaseNotFound && _entry is not null)
        {
            // The entry was deleted because its lease has ended.
            return null;
        }
        finally
        {
            if (head is null)
            {
                await CleanUpAsync(session, time);
            }
        }
    }

    private async Task<QueueHead?> TryAcquireAsync(long lease)
    {
        cancellation.ThrowIfCancellationRequested();

        // Do not cancel this write. It could still be applied, and without its result the clean-up could not remove the
        // key, which would block the queue until its lease ends.
        var entry = _entry = await _queue.JoinAsync(name, lease, value ?? default, CancellationToken.None);
        var view = entry.IsFirst ? null : await _queue.WaitUntilFirstAsync(entry, cancellation);
        if (!entry.IsFirst && view is null)
        {
            return null;
        }

        // An entry that an earlier call has made may have another value.
        var isSettled = value is not { } wanted || wanted.Span.SequenceEqual(entry.Value.Span);
        return isSettled || await _queue.TryUpdateAsync(entry, value!.Value, cancellation)
            ? new QueueHead(entry, view)
            : null;
    }

    private async Task CleanUpAsync(QueueLease session, TimeProvider time)
    {
        // An existing entry belongs to another call with the same lease.
        if (_entry is { IsNew: true })
        {
            await _queue.LeaveAsync(_entry, time);
        }

        await session.RevokeIfOwnedAsync(time);
    }
}

/// <summary>An entry that is first in its queue.</summary>
/// <param name="Entry">The entry.</param>
/// <param name="View">The state in which it became first, or null if it was first when the call joined.</param>
internal sealed record QueueHead(QueueEntry Entry, KvView? View);
