using PaxosStore.Kv.Memory;

namespace PaxosStore.Kv.Primitives;

/// <summary>A budget that also gets the large values of a read, so that the read never waits for the disk.</summary>
public interface IValueLoader : IReadBudget
{
    /// <summary>
    /// Returns the buffer of a value, whose memory the caller has charged. If the value must come from the disk, the
    /// buffer is filled only after the read has returned. The caller of the read waits for that.
    /// </summary>
    ReadOnlyMemory<byte> Load(LargeValue value);
}
