using PaxosStore.Kv.Machine;

namespace PaxosStore.Node.Rules.Requests;

/// <summary>A request that waits for its answer.</summary>
internal abstract class Pending<T>
{
    public TaskCompletionSource<T> Completion { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public TimeSpan Deadline { get; set; }

    /// <summary>Waits for the result. Cancellation completes the request, so the tracker stops sending it.</summary>
    public async ValueTask<T> AnswerAsync(CancellationToken cancellationToken)
    {
        await using var _ = cancellationToken
            .UnsafeRegister(static (state, token) => ((Pending<T>)state!).Completion.TrySetCanceled(token), this)
            .ConfigureAwait(false);
        return await Completion.Task.ConfigureAwait(false);
    }
}

/// <summary>A write that waits for its result.</summary>
internal sealed class PendingWrite(KvCommand command) : Pending<KvResult>
{
    private ApplyWindow? _window;
    private TimeSpan _expectedTime;

    /// <summary>The command, or null once its caller has stopped waiting.</summary>
    public KvCommand? Command { get; private set; } = command;

    public string Caller { get; } = command.GetCallerName();

    public Type Kind { get; } = command.GetType();

    public bool IsAnonymous { get; } = command.IsAnonymous();

    public bool IsRenewal { get; } = command.IsRenewal();

    /// <summary>The position of the write among all that the tracker has received.</summary>
    public long Arrival { get; set; }

    public long Number { get; set; }

    public ReadOnlyMemory<byte> Encoded { get; set; }

    /// <summary>The message that carries the write. Without one, the write takes no part of its window.</summary>
    public ProposedBatch? Batch
    {
        get;
        set
        {
            field = value;
            if (value is null)
            {
                Occupy(window: null);
            }
        }
    }

    /// <summary>
    /// The number of times the write was sent. Once it has been sent, a failure leaves its outcome unknown.
    /// </summary>
    public int Attempts { get; set; }

    /// <summary>
    /// Frees the command of a completed write, which may stay in a queue after its memory is released.
    /// </summary>
    public void ReleaseCommand() => Command = null;

    /// <summary>Counts the write in a window, and no longer in the previous one.</summary>
    public void Occupy(ApplyWindow? window)
    {
        _window?.InFlight -= _expectedTime;
        _window = window;
        _expectedTime = window?.Expected ?? TimeSpan.Zero;
        _window?.InFlight += _expectedTime;
    }

    /// <inheritdoc cref="ApplyWindow.Abandon"/>
    public void Abandon(TimeSpan now) => _window?.Abandon(_expectedTime, now);
}

/// <summary>A linearizable read that waits for its barrier.</summary>
internal sealed class PendingRead : Pending<KvView>;

/// <summary>The writes of one message to the leader.</summary>
internal sealed class ProposedBatch(long number, TimeSpan queryAt)
{
    public long Number => number;

    /// <summary>When to ask the leader next whether it has received the batch.</summary>
    public TimeSpan QueryAt { get; set; } = queryAt;

    public List<PendingWrite> Writes { get; } = [];

    public int Remaining { get; set; }
}
