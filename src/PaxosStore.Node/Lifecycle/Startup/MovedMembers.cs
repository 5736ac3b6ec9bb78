using System.Collections.Immutable;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Disk.Storage;

namespace PaxosStore.Node.Lifecycle.Startup;

/// <summary>
/// The addresses that <c>--members-moved</c> puts in place of those in the member list. They let the members meet
/// before a quorum can change the list.
/// </summary>
internal static class MovedMembers
{
    /// <summary>Matches the members with the given addresses by name.</summary>
    /// <param name="addresses">The new peer URLs by name.</param>
    /// <param name="identity">Names the initial members, whose own names may not have reached this member.</param>
    /// <param name="published">The names in the snapshot.</param>
    /// <param name="log">The log after the snapshot.</param>
    /// <param name="source">The journal.</param>
    public static ImmutableDictionary<(MemberId Member, string Listed), string> Find(
        IReadOnlyDictionary<string, Uri> addresses,
        DirectoryIdentity identity,
        IEnumerable<KeyValuePair<ulong, MemberAttributes>> published,
        LogOutline log,
        JournalSource source
    )
    {
        var names = published.ToDictionary(member => member.Key, member => member.Value.Name);
        foreach (var command in log.ReadBatches(log.End, source).SelectMany(batch => batch.Commands))
        {
            if (CommandCodec.Decode(command).Command is PublishMemberCommand member)
            {
                names[member.MemberId] = member.Name;
            }
        }

        var moves = ImmutableDictionary.CreateBuilder<(MemberId, string), string>();
        foreach (var member in log.Members.Members)
        {
            var name = names.GetValueOrDefault(member.Id.Value)
                ?? identity.InitialCluster.FirstOrDefault(f => MemberSettings.FormatUrl(f.Value) == member.Address).Key;
            if (name is not null && addresses.TryGetValue(name, out var url))
            {
                moves[(member.Id, member.Address)] = MemberSettings.FormatUrl(url);
            }
        }

        return moves.ToImmutable();
    }
}
