using Akka.Actor;
using Akka.Event;
using Akka.Persistence;
using PaxosStore.Consensus;

namespace PaxosStore.Node.Journal;

/// <summary>Reads a journal through Akka.Persistence without modifying it.</summary>
internal static class JournalReader
{
    /// <summary>Reads the journal of a member.</summary>
    /// <exception cref="MemberStartupException">The storage does not answer.</exception>
    public static Task<JournalContents> ReadAsync(ActorSystem system, MemberIdentity owner)
    {
        var result = new TaskCompletionSource<JournalContents>(TaskCreationOptions.RunContinuationsAsynchronously);
        system.EventStream.Subscribe(
            system.ActorOf(Props.Create(() => new JournalErrorListener(result))),
            typeof(Error)
        );
        system.ActorOf(Props.Create(() => new JournalReaderActor(owner.PersistenceId, result)));
        return result.Task;
    }

    public static MemberStartupException Unreadable(string cause) =>
        new($"the journal can't be read ({cause}): check the disk or the database, then start the member again");
}

/// <summary>
/// Fails a read with the database's own error. A journal that can't create its tables only logs the error and restarts,
/// so its reader would see nothing but a timeout.
/// </summary>
internal sealed class JournalErrorListener(TaskCompletionSource<JournalContents> result) : UntypedActor
{
    // Members that create the tables at the same time fail a few times before they succeed.
    private const int MaxErrors = 10;

    private int _errors;

    protected override void OnReceive(object message)
    {
        if (message is Error { Cause: { } cause } && ++_errors == MaxErrors)
        {
            result.TrySetException(JournalReader.Unreadable(cause.GetBaseException().Message));
        }
    }
}

/// <summary>Collects the events of a journal, then stops.</summary>
internal sealed class JournalReaderActor(string persistenceId, TaskCompletionSource<JournalContents> result)
    : UntypedPersistentActor
{
    private readonly List<JournalWrite> _writes = [];
    private string? _damage;

    public override string PersistenceId => persistenceId;

    protected override void OnRecover(object message)
    {
        if (message is RecoveryCompleted)
        {
            Complete();
            Context.Stop(Self);
        }
        else if (_writes.Count > 0 && LastSequenceNr != _writes[^1].Number + 1)
        {
            _damage ??= $"events before {LastSequenceNr} are missing";
        }
        else
        {
            _writes.Add(new JournalWrite(LastSequenceNr, ((JournalBatch)message).Records));
        }
    }

    protected override void OnCommand(object message) => Unhandled(message);

    protected override void OnRecoveryFailure(Exception reason, object? message = null)
    {
        var cause = reason.GetBaseException();
        if (cause is JournalCorruptException)
        {
            _damage ??= cause.Message;
            Complete();
            return;
        }

        Fail(cause.Message);
    }

    protected override void PostStop() => Fail("its reader has stopped");

    private void Complete() => result.TrySetResult(JournalContents.From(_writes) with { Damage = _damage });

    private void Fail(string cause) => result.TrySetException(JournalReader.Unreadable(cause));
}
