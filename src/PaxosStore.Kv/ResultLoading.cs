using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv;

/// <summary>
/// Reads the large values of a command's result. The state machine only refers to them, so no member but the client's
/// reads them, and a slow disk delays no other command.
/// </summary>
public static class ResultLoading
{
    /// <summary>Returns whether the result refers to a large value.</summary>
    public static bool NeedsLoading(this KvResult result) =>
        result.RecordCount > 0 && result.FindLargeValues().Count > 0;

    /// <summary>Returns an equal result that is all in memory, and charges that to a budget.</summary>
    /// <exception cref="KvException">A value can't be read, or the result is too large.</exception>
    public static KvResult Load(this KvResult result, IReadBudget budget)
    {
        var bytes = result.Measure();
        if (bytes > Array.MaxLength)
        {
            throw new KvException(KvErrorCode.ReplyTooLarge);
        }

        budget.Charge(bytes, 0);
        var writer = new ByteWriter((int)bytes) { Budget = budget };
        result.Write(writer);
        var reader = new ByteReader(writer.WrittenMemory);
        return CommandTable.ReadResult(ref reader);
    }
}
