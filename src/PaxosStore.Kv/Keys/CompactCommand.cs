using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Discards the history before <paramref name="Revision"/>.</summary>
public sealed record CompactCommand(long Revision) : KvCommand
{
    internal const byte Tag = 2;

    internal static CompactCommand Read(ref ByteReader reader) => new(reader.Signed());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Signed(Revision);

    internal override KvResult Apply(KvState state) => KvResult.Of(state.Store.Compact(Revision));
}
