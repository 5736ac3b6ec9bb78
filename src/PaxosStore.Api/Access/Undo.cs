using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>Removes from the store what a failed call has left there.</summary>
internal static class Undo
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>Executes a command that may be applied late or twice. It never throws a store's error.</summary>
    /// <remarks>
    /// A call often fails because its member has lost the leader, and then the command can't succeed either. The client
    /// must get its error at once, so that it can turn to another member. But its entry in a lock's queue would block
    /// that lock for as long as the client renews its lease. So the command is repeated in the background until the
    /// member is back, or stops. Each such command stands for a key or a lease in the store, which bounds their number.
    /// </remarks>
    public static async Task RunAsync(IKvStore store, KvCommand command, TimeProvider time)
    {
        if (store.Status.LeaderId == 0 || !await TryAsync(store, command))
        {
            _ = RepeatAsync(store, command, time);
        }
    }

    private static async Task RepeatAsync(IKvStore store, KvCommand command, TimeProvider time)
    {
        while (!await TryAsync(store, command))
        {
            await Task.Delay(RetryDelay, time);
        }
    }

    /// <summary>Returns false if another attempt may succeed.</summary>
    private static async Task<bool> TryAsync(IKvStore store, KvCommand command)
    {
        try
        {
            await store.ExecuteAsync(command, CancellationToken.None);
            return true;
        }
        catch (KvException e)
        {
            // After any other error, the command is needless, or the expiry of a lease must do its work.
            return e.Code is not (KvErrorCode.Timeout or KvErrorCode.OutOfService or KvErrorCode.Overloaded);
        }
    }
}
