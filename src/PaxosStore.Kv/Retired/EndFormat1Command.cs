using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Retired;

/// <summary>Ends the rules of directory format 1, at the same slot on all members.</summary>
/// <remarks>
/// It enters the log at feature level 1, which has no tag for it. So it has the bytes of a
/// <see cref="ForgetMemberCommand"/> for an ID that no member has, and journals hold it in that form.
/// </remarks>
public sealed record EndFormat1Command : KvCommand
{
    internal override bool RunsWhenCorrupt => true;

    internal static KvCommand Recognize(ForgetMemberCommand command) =>
        command.MemberId == ClusterMetadata.Format1Id ? new EndFormat1Command() : command;

    internal override void Write(ByteWriter writer) => new ForgetMemberCommand(ClusterMetadata.Format1Id).Write(writer);

    internal override KvResult Apply(KvState state)
    {
        if (state.Cluster.DataVersion == DataVersion.Format1)
        {
            state.Cluster = state.Cluster with { DataVersion = DataVersion.Format2 };
        }

        return new DoneResult();
    }
}
