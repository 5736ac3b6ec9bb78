using Akka.Actor;
using PaxosStore.AkkaNet.Messages;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Actors;

/// <summary>Sends the changes of one watch to its subscriber, each after the previous one is acknowledged.</summary>
/// <remarks>It completes <c>started</c> when the watch has started or has failed to.</remarks>
internal sealed class SubscriptionActor(
    IPaxosStoreClient store,
    FacadeSettings settings,
    Subscribe request,
    IActorRef subscriber,
    TaskCompletionSource started
) : UntypedActor, IDisposable
{
    private readonly CancellationTokenSource _stopped = new();
    private readonly IActorRef _self = Context.Self;
    private volatile TaskCompletionSource? _ack;

    public void Dispose() => _stopped.Dispose();

    protected override void PreStart()
    {
        Context.Watch(subscriber);
        _ = RunAsync(_stopped.Token);
    }

    protected override void PostStop()
    {
        started.TrySetResult();
        _stopped.Cancel();
    }

    protected override void OnReceive(object message)
    {
        switch (message)
        {
            case Ack:
                _ack?.TrySetResult();
                break;
            case RequestFailed failure:
                Send(failure);
                Context.Stop(Self);
                break;
            case Terminated or Unsubscribe:
                Context.Stop(Self);
                break;
            default:
                Unhandled(message);
                break;
        }
    }

    private async Task RunAsync(CancellationToken stopped)
    {
        try
        {
            var watch = new WatchRequest(request.Range) { FromRevision = request.FromRevision };
            var isFirst = true;
            await foreach (var batch in store.WatchAsync(watch, stopped).ConfigureAwait(false))
            {
                if (isFirst)
                {
                    Send(new Subscribed(request.Range, batch.Revision));
                    started.TrySetResult();
                    isFirst = false;
                }

                foreach (var change in batch.Events)
                {
                    await DeliverAsync(new Changed(change.Kind, change.Entry), stopped).ConfigureAwait(false);
                }
            }
        }
        catch (Exception e) when (e is not OperationCanceledException || !stopped.IsCancellationRequested)
        {
            _self.Tell(RequestFailed.From(e, Outcome.DidNotHappen));
        }
    }

    private async Task DeliverAsync(Changed change, CancellationToken stopped)
    {
        if (!settings.Fits(change with { CorrelationId = request.CorrelationId }, subscriber))
        {
            throw FacadeSettings.TooLarge(Outcome.DidNotHappen);
        }

        _ack = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        Send(change);
        try
        {
            await _ack.Task.WaitAsync(settings.AckTimeout, stopped).ConfigureAwait(false);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException(
                "The subscriber did not reply to Changed with Ack within akka.paxos-store.ack-timeout. "
                    + $"Subscribe again from revision {change.Entry.ModRevision}.",
                e
            );
        }
    }

    private void Send(StoreMessage message) =>
        subscriber.Tell(message with { CorrelationId = request.CorrelationId }, _self);
}
