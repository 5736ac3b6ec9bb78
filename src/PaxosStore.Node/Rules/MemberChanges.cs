using System.Collections.Immutable;
using System.Globalization;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Rules;

/// <summary>Describes membership changes with their authors.</summary>
internal static class MemberChanges
{
    private const int MaxChanges = 256;

    /// <summary>Returns the text for <see cref="Configuration.Author"/>.</summary>
    public static string Encode(Author author) =>
        string.Create(CultureInfo.InvariantCulture, $"{(byte)author.Source} {author.Address} {author.User}");

    /// <summary>Adds the change between two successive configurations to a list.</summary>
    /// <param name="latest">The earlier changes, oldest first.</param>
    /// <param name="previous">The configuration before the change.</param>
    /// <param name="next">The configuration after it.</param>
    /// <param name="value">The value that carries the change.</param>
    /// <param name="view">The state, which has the names of the members.</param>
    public static ImmutableList<MemberChange> Add(
        ImmutableList<MemberChange> latest,
        Configuration previous,
        Configuration next,
        Value value,
        KvView view
    )
    {
        var before = previous.Members.Except(next.Members).FirstOrDefault();
        var after = next.Members.Except(previous.Members).FirstOrDefault();
        if ((after ?? before) is not { } member)
        {
            return latest;
        }

        var leader = value.Ballot.Member;
        var name = view.Members.GetValueOrDefault(leader.Value)?.Name ?? $"{leader}";
        var author = Decode(next.Author) ?? new Author(ChangeSource.Member, name);
        var operation = Describe(before, after);
        var change = new MemberChange(
            next.Version,
            value.WallClock,
            author,
            operation,
            member.Id.Value,
            member.Address
        );
        return (latest.Count < MaxChanges ? latest : latest.RemoveAt(0)).Add(change);
    }

    private static Author? Decode(string text) =>
        text.Split(' ', 3) is [var source, var address, var user]
        && byte.TryParse(source, CultureInfo.InvariantCulture, out var number)
            ? new Author((ChangeSource)number, user, address)
            : null;

    private static string Describe(Member? before, Member? after) =>
        (before, after) switch
        {
            (null, _) => "add",
            (_, null) => "remove",
            _ when before.Id != after.Id => "replace",
            _ when before.Kind != after.Kind => "promote",
            _ when before.Directory != after.Directory => "claim",
            _ => "update",
        };
}
