using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Retired;

/// <summary>
/// Lists the commands that newer ones have replaced. Old journals hold them, so each keeps its tag, its bytes and its
/// effect for good. No code outside this folder names one.
/// </summary>
internal static class RetiredCommands
{
    /// <summary>Decodes a command whose tag is not in <see cref="CommandTable"/>.</summary>
    public static KvCommand Read(byte tag, ref ByteReader reader) =>
        tag switch
        {
            RestoreCommitV2.Tag => RestoreCommitV2.Read(ref reader),
            RestoreMergeV2.Tag => RestoreMergeV2.Read(ref reader),
            _ => throw ByteReader.Malformed("command is unknown"),
        };

    /// <summary>
    /// Returns the retired command that stands in for <paramref name="command"/> until an upgrade has raised the
    /// cluster's level, or null. An upgrade spans one level, so the next release deletes each row.
    /// </summary>
    public static KvCommand? FindPredecessor(KvCommand command) =>
        command switch
        {
            _ => null,
        };
}
