using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Akka.Actor;
using Akka.Persistence;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>
/// Runs the requests of the journal and the snapshot store in order for each persistence ID, and remembers what each
/// actor has seen of its stream.
/// </summary>
/// <remarks>
/// Without the order, a restarted actor would recover before its last write is stored, and an actor's snapshot and its
/// next event would each take the other for a second writer.
/// </remarks>
internal sealed class StreamRegistry(IPaxosStoreClient client, string prefix)
{
    // A session lives until its actor reference is garbage collected. Removing it when the actor stops would be too
    // early: the actor's last requests may still be queued, and need the session to detect a second writer.
    private readonly ConditionalWeakTable<IActorRef, ConcurrentDictionary<string, StreamSession>> _sessions = [];
    private readonly Dictionary<string, Task> _lastRequests = [];

    public IPaxosStoreClient Client => client;

    public string Prefix => prefix;

    public StreamSession SessionOf(IActorRef? actor, string persistenceId) =>
        // The table compares actor references by identity. A remote actor, behind Akka's journal proxy, can arrive with
        // a different reference object each time, so it gets a new session for each request.
        actor is IActorRefScope { IsLocal: true }
            ? _sessions.GetOrCreateValue(actor).GetOrAdd(persistenceId, NewSession)
            : NewSession(persistenceId);

    /// <summary>Runs a request after all earlier ones for the persistence ID have succeeded or failed.</summary>
    public async Task<T> RunAsync<T>(IActorRef? actor, string persistenceId, Func<StreamSession, Task<T>> request)
    {
        var done = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Task previous;
        lock (_lastRequests)
        {
            previous = _lastRequests.GetValueOrDefault(persistenceId, Task.CompletedTask);
            _lastRequests[persistenceId] = done.Task;
        }

        try
        {
            await previous.ConfigureAwait(false);
            return await request(SessionOf(actor, persistenceId)).ConfigureAwait(false);
        }
        finally
        {
            lock (_lastRequests)
            {
                if (_lastRequests[persistenceId] == done.Task)
                {
                    _lastRequests.Remove(persistenceId);
                }
            }

            done.SetResult();
        }
    }

    /// <inheritdoc cref="RunAsync{T}"/>
    public Task RunAsync(IActorRef? actor, string persistenceId, Func<StreamSession, Task> request) =>
        RunAsync(actor, persistenceId, async session =>
        {
            await request(session).ConfigureAwait(false);
            return true;
        });

    /// <summary>
    /// Writes a key and deletes it. A read would also succeed in a full store, and for a user who may not write. Akka
    /// reports an exception as unhealthy.
    /// </summary>
    public async Task<PersistenceHealthCheckResult> CheckHealthAsync(CancellationToken cancellationToken)
    {
        var key = $"{prefix}%health";
        var probe = Transaction.If().Then(Operation.Put(key, ""), Operation.Get(key));
        await client.CommitAsync(probe, cancellationToken).ConfigureAwait(false);
        await client.DeleteAsync(key, cancellationToken).ConfigureAwait(false);
        return new PersistenceHealthCheckResult(PersistenceHealthStatus.Healthy, "The store accepts writes.");
    }

    private StreamSession NewSession(string persistenceId) => new(client, new StreamKeys(prefix, persistenceId));
}
