// An application with the client and an embedded member. tests/System/wine.sh builds it for Windows, and runs it.
using PaxosStore.Client;
using PaxosStore.Embedded;
using PaxosStore.Platform;

if (args[0] == "--reflection-fault")
{
    ReflectionFault.Show();
    return;
}

using (var client = new PaxosStoreClient(args[0]))
{
    await UseAsync(client);
}

await using (var store = await TemporaryStore.StartAsync())
{
    await UseAsync(store.Client);

    // This call returns when the member has written a snapshot, and deleted its old files.
    await store.Client.Maintenance.DefragmentAsync();
    await store.StopMemberAsync(0);
    await store.RestartMemberAsync(0);
    Expect(await store.Client.GetStringAsync("guest") == new string('9', 5_000), "the embedded member lost a value");
}

// Windows replaces no open file, so this write has to wait for the reader.
Durable.WriteFile("replaced", "old");
var reader = File.Open("replaced", FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete);
await using (new Timer(_ => reader.Dispose(), null, dueTime: 500, Timeout.Infinite))
{
    Durable.WriteFile("replaced", "new");
}

Expect(File.ReadAllText("replaced") == "new", "the file was not replaced");

static async Task UseAsync(PaxosStoreClient client)
{
    await using var held = await client.LockAsync("locks/guest");
    Expect(await client.TryLockAsync("locks/guest") is null, "the lock has two holders");
    for (var digit = '0'; digit <= '9'; digit++)
    {
        var put = await client.PutAsync("guest", new string(digit, 5_000));
        var change = await client.WatchAsync("guest", fromRevision: put.Revision).FirstAsync();
        Expect($"{change.Entry.Value}"[0] == digit, "the watch has missed a change");
    }
}

static void Expect(bool condition, string failure)
{
    if (!condition)
    {
        throw new InvalidOperationException(failure);
    }
}
