using PaxosStore.Kv;

namespace PaxosStore.Node.Runtime;

/// <summary>
/// The exception thrown when a log entry cannot be decoded or applied. The message gives the slot and the remedy.
/// </summary>
internal sealed class ApplyFailedException(LogBatch batch, Exception cause)
    : Exception(
        $"slot {batch.Slot} ({batch.Describe()}) can't be applied: {cause.Message} "
            + (
                cause is OutOfMemoryException
                    ? "Raise the memory limit and start the member again."
                    : "If a newer version wrote it, run that version."
            )
            + " Otherwise save the state before it with 'paxosctl offline export FILE --data-dir "
            + $"DIR --slot {batch.Slot - 1}' and give FILE to 'paxosctl offline restore --replace'",
        cause
    )
{
    /// <summary>Whether this thread is in <see cref="ApplyOrThrow"/>, where no read can be skipped.</summary>
    [field: ThreadStatic]
    public static bool IsApplying { get; private set; }

    /// <summary>
    /// Like <see cref="ApplyOrThrow"/>, but returns null while <see cref="KvStateMachine.NeedsSnapshot"/> is set.
    /// </summary>
    public static IReadOnlyList<AppliedCommand>? TryApply(KvStateMachine state, in LogBatch batch)
    {
        try
        {
            return state.NeedsSnapshot ? null : ApplyOrThrow(state, batch);
        }
        catch (ApplyFailedException) when (state.NeedsSnapshot)
        {
            // The snapshot keeper logs the failure, and replaces the state.
            return null;
        }
    }

    /// <summary>Applies a batch and wraps any exception. The state must not be used after a failure.</summary>
    public static IReadOnlyList<AppliedCommand> ApplyOrThrow(KvStateMachine state, in LogBatch batch)
    {
        try
        {
            IsApplying = true;
            return state.Apply(batch);
        }
        catch (Exception e)
        {
            throw new ApplyFailedException(batch, e);
        }
        finally
        {
            IsApplying = false;
        }
    }
}
