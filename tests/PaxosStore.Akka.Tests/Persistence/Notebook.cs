using Akka.Persistence;
using Akka.Persistence.Journal;

namespace PaxosStore.AkkaNet.Tests.Persistence;

/// <summary>Drives a persistent actor whose state is the list of its events. A failure is thrown to the test.</summary>
internal sealed class Notebook(IActorRef actor)
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(90);

    public static async Task<Notebook> OpenAsync(ActorSystem system, string id = "book", Recovery? recovery = null)
    {
        var recovered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var actor = system.ActorOf(Props.Create<NotebookActor>(id, recovery ?? Recovery.Default, recovered));
        await recovered.Task.WaitAsync(MaxWait);
        return new Notebook(actor);
    }

    /// <summary>Recovers another actor, and returns its state.</summary>
    public static async Task<Notes> RecoverAsync(ActorSystem system, string id = "book", Recovery? recovery = null)
    {
        var notebook = await OpenAsync(system, id, recovery);
        var notes = await notebook.ReadAsync();
        await notebook.CloseAsync();
        return notes;
    }

    public Task<Notes> ReadAsync() => actor.Ask<Notes>(new Read(), MaxWait);

    /// <summary>Persists events as one atomic write. Returns the rejections.</summary>
    public Task<Exception[]> WriteAsync(params object[] events) => WriteBatchAsync([events]);

    /// <summary>Sends several atomic writes to the journal at once. Returns the rejections.</summary>
    public Task<Exception[]> WriteBatchAsync(IEnumerable<object[]> writes) =>
        actor.Ask<Exception[]>(new Write([.. writes]), MaxWait);

    /// <summary>Saves the state, or else the given snapshot.</summary>
    public Task SaveSnapshotAsync(string? snapshot = null) =>
        RunAsync(notebook => notebook.SaveSnapshot(snapshot ?? notebook.Text));

    public Task DeleteEventsAsync(long to) => RunAsync(notebook => notebook.DeleteMessages(to));

    public Task DeleteSnapshotAsync(long sequenceNr) => RunAsync(notebook => notebook.DeleteSnapshot(sequenceNr));

    public Task DeleteSnapshotsAsync(SnapshotSelectionCriteria criteria) =>
        RunAsync(notebook => notebook.DeleteSnapshots(criteria));

    public Task CloseAsync() => actor.GracefulStop(MaxWait);

    private Task<object> RunAsync(Action<NotebookActor> request) => actor.Ask(request, MaxWait);

    private sealed record Read;

    private sealed record Write(object[][] Writes);

    private sealed class NotebookActor(string id, Recovery recovery, TaskCompletionSource recovered)
        : UntypedPersistentActor
    {
        private readonly List<string> _lines = [];
        private readonly List<Exception> _rejections = [];
        private IActorRef _asker = ActorRefs.Nobody;
        private IActorRef _writer = ActorRefs.Nobody;
        private long? _snapshot;

        public override string PersistenceId => id;

        public override Recovery Recovery => recovery;

        public string Text => string.Join(' ', _lines);

        protected override void OnRecover(object message)
        {
            switch (message)
            {
                case SnapshotOffer offer:
                    _snapshot = offer.Metadata.SequenceNr;
                    _lines.AddRange(((string)offer.Snapshot).Split(' ', StringSplitOptions.RemoveEmptyEntries));
                    break;
                case RecoveryCompleted:
                    recovered.SetResult();
                    break;
                default:
                    _lines.Add($"{message}");
                    break;
            }
        }

        protected override void OnCommand(object message)
        {
            switch (message)
            {
                case Read:
                    Sender.Tell(new Notes(Text, LastSequenceNr, _snapshot));
                    break;
                case Write write:
                    _writer = Sender;
                    _rejections.Clear();
                    Array.ForEach(write.Writes, events => PersistAllAsync(events, Apply));
                    DeferAsync(Sender, sender => sender.Tell(_rejections.ToArray()));
                    break;
                case Action<NotebookActor> request:
                    _asker = Sender;
                    request(this);
                    break;
                default:
                    _asker.Tell(CauseOf(message) is { } cause ? new Status.Failure(cause) : message);
                    break;
            }
        }

        protected override void OnPersistRejected(Exception cause, object @event, long sequenceNr) =>
            _rejections.Add(cause);

        protected override void OnPersistFailure(Exception cause, object @event, long sequenceNr) =>
            _writer.Tell(new Status.Failure(cause));

        protected override void OnRecoveryFailure(Exception reason, object? message = null) =>
            recovered.SetException(reason);

        private static Exception? CauseOf(object reply) =>
            reply switch
            {
                SaveSnapshotFailure failure => failure.Cause,
                DeleteSnapshotFailure failure => failure.Cause,
                DeleteSnapshotsFailure failure => failure.Cause,
                DeleteMessagesFailure failure => failure.Cause,
                _ => null,
            };

        private void Apply(object @event) => _lines.Add($"{(@event is Tagged tagged ? tagged.Payload : @event)}");
    }
}

/// <summary>The events of a notebook, its last sequence number, and that of the snapshot it recovered from.</summary>
internal sealed record Notes(string Text, long LastSequenceNr, long? Snapshot = null);

/// <summary>An event that no serializer can write.</summary>
internal sealed class Unserializable
{
    private readonly string _reason = "This event cannot be serialized.";

    public string Content => throw new NotSupportedException(_reason);
}
