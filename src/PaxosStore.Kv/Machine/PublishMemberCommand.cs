using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>Publishes a member's name and client URLs to all members.</summary>
/// <param name="MemberId">The member.</param>
/// <param name="Name">The human-readable name.</param>
/// <param name="ClientUrls">The client URLs.</param>
/// <param name="Incarnation">
/// An ID generated when the member's journal was created. The first published value is kept, to detect a member that
/// has lost its journal.
/// </param>
public sealed record PublishMemberCommand(
    ulong MemberId,
    string Name,
    ImmutableArray<string> ClientUrls,
    ulong Incarnation
) : KvCommand
{
    internal const byte Tag = 6;

    internal override bool RunsWhenCorrupt => true;

    internal static PublishMemberCommand Read(ref ByteReader reader) =>
        new(reader.Fixed64(), reader.Text(), reader.Texts(), reader.Fixed64());

    internal override void Write(ByteWriter writer) =>
        writer.Byte(Tag).Fixed64(MemberId).Text(Name).Texts(ClientUrls).Fixed64(Incarnation);

    internal override KvResult Apply(KvState state)
    {
        if (state.Members.TryGetValue(MemberId, out var known) && known.Incarnation != Incarnation)
        {
            return new RefusedResult(KvErrorCode.WrongIncarnation);
        }

        state.Members = state.Members.SetItem(MemberId, new MemberAttributes(Name, ClientUrls, Incarnation));
        return new DoneResult();
    }
}
