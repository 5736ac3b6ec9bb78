using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>Opens or renews the client session that its envelope names. Idempotent.</summary>
public sealed record OpenClientSessionCommand : KvCommand
{
    internal const byte Tag = 7;

    internal override void Write(ByteWriter writer) => writer.Byte(Tag);

    /// <summary>The state machine has opened the session already.</summary>
    internal override KvResult Apply(KvState state) => new DoneResult();
}
