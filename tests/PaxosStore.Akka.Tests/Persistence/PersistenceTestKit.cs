using PaxosStore.AkkaNet.Tests.Support;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>A test whose actor systems use the plug-in with its default settings.</summary>
public abstract class PersistenceTestKit : StoreTestKit
{
    protected const string Plugins = """
        akka.persistence.journal.plugin = akka.persistence.journal.paxos-store
        akka.persistence.snapshot-store.plugin = akka.persistence.snapshot-store.paxos-store

        """;

    private ActorSystem? _app;

    protected ActorSystem App => _app ??= StartSystem(Plugins);

    /// <summary>Returns one atomic write for each of the numbers from 1 on.</summary>
    protected static IEnumerable<object[]> SingleWrites(int count, string suffix = "") =>
        Enumerable.Range(1, count).Select(number => new object[] { $"{number}{suffix}" });

    /// <summary>Returns a fault for <see cref="StoreLink"/> that hits one request, counted from 1.</summary>
    protected static Func<string, CancellationToken, Task> AtRequest(int number, Func<Task> fault) =>
        (_, _) => Interlocked.Decrement(ref number) == 0 ? fault() : Task.CompletedTask;

    protected static Task LoseReply() =>
        Task.FromException(new PaxosStoreException(StoreError.Unavailable, Outcome.Unknown, "No reply."));
}
