using PaxosStore.Client;

namespace ClientSample;

/// <summary>A lock has one holder, and the store refuses the writes of a holder that has lost it.</summary>
internal static class Locks
{
    public static async Task RunAsync(string connectionString)
    {
        using var store = new PaxosStoreClient(connectionString);

        await using var first = await store.LockAsync("sample/locks/billing");
        Console.WriteLine(
            $"The first holder has token {first.FencingToken}. It writes: {await BillAsync(store, first)}"
        );

        await using var rival = await store.TryLockAsync("sample/locks/billing", TimeSpan.FromMilliseconds(100));
        Console.WriteLine($"A rival gets the lock: {rival is not null}");

        // This has the effect of a pause of the first holder that outlasts its lease.
        await store.RevokeLeaseAsync(first.Lease.Id);

        await using var second = await store.LockAsync("sample/locks/billing");
        Console.WriteLine(
            $"The next holder has token {second.FencingToken}. It writes: {await BillAsync(store, second)}"
        );
        Console.WriteLine($"The first holder writes: {await BillAsync(store, first)}");
    }

    private static async Task<bool> BillAsync(PaxosStoreClient store, StoreLock held)
    {
        var bill = Transaction.If(held.StillHeld).Then(Operation.Put("sample/billed", "yes"));
        var result = await store.CommitAsync(bill);
        return result.Succeeded;
    }
}
