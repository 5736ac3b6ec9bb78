using Akka.Actor;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Actors;

/// <summary>Runs each sender's requests in order, and those of different senders concurrently.</summary>
internal sealed class FacadeActor : ReceiveActor
{
    private readonly IPaxosStoreClient _store;
    private readonly FacadeSettings _settings;

    // One queue per sender. The request at the head of each queue is in progress.
    private readonly Dictionary<IActorRef, Queue<StoreRequest>> _queues = [];
    private readonly Dictionary<SubscriptionKey, IActorRef> _subscriptions = [];
    private int _pendingRequestCount;

    public FacadeActor(IPaxosStoreClient store, FacadeSettings settings)
    {
        _store = store;
        _settings = settings;
        Receive<StoreRequest>(OnRequest);
        Receive<Completed>(OnCompleted);
        Receive<Subscribe>(OnSubscribe);
        Receive<Unsubscribe>(message => EndSubscription(new SubscriptionKey(Sender, message.Range)));
        Receive<SubscriptionEnded>(message => EndSubscription(message.Key));
    }

    // Stop a failed subscription actor, because a restart would repeat or skip changes.
    protected override SupervisorStrategy SupervisorStrategy() => Akka.Actor.SupervisorStrategy.StoppingStrategy;

    private void OnRequest(StoreRequest request)
    {
        if (_pendingRequestCount >= _settings.MaxPendingRequests)
        {
            Reject(request, "max-pending-requests");
            return;
        }

        if (!_queues.TryGetValue(Sender, out var queue))
        {
            queue = new Queue<StoreRequest>();
            _queues.Add(Sender, queue);
            RunAsync(request, Sender).PipeTo(Self);
        }

        queue.Enqueue(request);
        _pendingRequestCount++;
    }

    private void OnCompleted(Completed completed)
    {
        var queue = _queues[completed.Requester];
        var request = queue.Dequeue();
        _pendingRequestCount--;
        completed.Requester.Tell(completed.Reply with { CorrelationId = request.CorrelationId });
        if (queue.TryPeek(out var next))
        {
            RunAsync(next, completed.Requester).PipeTo(Self);
        }
        else
        {
            _queues.Remove(completed.Requester);
        }
    }

    private async Task<Completed> RunAsync(StoreRequest request, IActorRef requester)
    {
        try
        {
            var reply = await request.RunAsync(_store).ConfigureAwait(false);
            _settings.ThrowIfTooLarge(reply, requester, request.OutcomeWithoutResult);
            return new Completed(requester, reply);
        }
        catch (Exception e)
        {
            return new Completed(requester, RequestFailed.From(e, request.OutcomeWithoutResult));
        }
    }

    private void OnSubscribe(Subscribe request)
    {
        var key = new SubscriptionKey(Sender, request.Range);
        EndSubscription(key);
        if (_subscriptions.Count >= _settings.MaxSubscriptions)
        {
            Reject(request, "max-subscriptions");
            return;
        }

        var props = Props.Create<SubscriptionActor>(_store, _settings, request, Sender).WithDeploy(Deploy.Local);
        var subscription = Context.ActorOf(props);
        Context.WatchWith(subscription, new SubscriptionEnded(key));
        _subscriptions.Add(key, subscription);
    }

    private void EndSubscription(SubscriptionKey key)
    {
        if (_subscriptions.Remove(key, out var subscription))
        {
            Context.Unwatch(subscription);
            Context.Stop(subscription);
        }
    }

    private void Reject(StoreMessage request, string limit)
    {
        var message = $"The facade has reached akka.paxos-store.{limit}. Try again later, or raise that limit.";
        var failure = new RequestFailed(StoreError.Unavailable, Outcome.DidNotHappen, message);
        Sender.Tell(failure with { CorrelationId = request.CorrelationId });
    }

    private sealed record SubscriptionKey(IActorRef Subscriber, KeyRange Range);

    private sealed record SubscriptionEnded(SubscriptionKey Key) : INoSerializationVerificationNeeded;

    private sealed record Completed(IActorRef Requester, StoreMessage Reply) : INoSerializationVerificationNeeded;
}
