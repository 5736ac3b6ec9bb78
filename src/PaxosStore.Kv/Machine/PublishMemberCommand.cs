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
    ulong Incarnation = 0
) : KvCommand
{
    internal const byte Tag = 6;
    internal const byte TagWithIncarnation = 8;

    internal override bool RunsWhenCorrupt => true;

    internal static PublishMemberCommand Read(ref ByteReader reader) =>
        new(reader.Fixed64(), reader.Text(), reader.Texts());

    internal static PublishMemberCommand ReadWithIncarnation(ref ByteReader reader)
    {
        var incarnation = reader.Fixed64();
        if (incarnation == 0)
        {
            throw ByteReader.Malformed("incarnation is missing");
        }

        return Read(ref reader) with
        {
            Incarnation = incarnation,
        };
    }

    internal override void Write(ByteWriter writer)
    {
        writer.Byte(Incarnation == 0 ? Tag : TagWithIncarnation);
        if (Incarnation != 0)
        {
            writer.Fixed64(Incarnation);
        }

        writer.Fixed64(MemberId).Text(Name).Texts(ClientUrls);
    }

    internal override KvResult Apply(KvState state)
    {
        var knownIncarnation = state.Members.GetValueOrDefault(MemberId)?.Incarnation ?? 0;
        if (knownIncarnation != 0 && Incarnation != 0 && Incarnation != knownIncarnation)
        {
            return new RefusedResult(KvErrorCode.WrongIncarnation);
        }

        state.Members = state.Members.SetItem(
            MemberId,
            new MemberAttributes(Name, ClientUrls, knownIncarnation != 0 ? knownIncarnation : Incarnation)
        );
        return new DoneResult();
    }
}
