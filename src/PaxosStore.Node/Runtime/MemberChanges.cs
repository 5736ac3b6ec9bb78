using System.Collections.Immutable;
using System.Globalization;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Runtime;

/// <summary>Remembers the latest membership changes with their authors. Only the learner adds to it.</summary>
internal sealed class MemberChanges
{
    private const int MaxChanges = 256;

    private volatile ImmutableList<MemberChange> _latest = [];

    /// <summary>The changes, oldest first.</summary>
    public IReadOnlyList<MemberChange> Latest => _latest;

    /// <summary>Returns the text for <see cref="Configuration.Author"/>.</summary>
    public static string Encode(Author author) =>
        string.Create(CultureInfo.InvariantCulture, $"{(byte)author.Source} {author.Address} {author.User}");

    /// <summary>Records the change between two successive configurations.</summary>
    /// <param name="previous">The configuration before the change.</param>
    /// <param name="next">The configuration after it.</param>
    /// <param name="value">The value that carries the change.</param>
    /// <param name="nameOf">Returns the name that a member has published, or null.</param>
    public void Add(Configuration previous, Configuration next, Value value, Func<MemberId, string?> nameOf)
    {
        var before = previous.Members.Except(next.Members).FirstOrDefault();
        var after = next.Members.Except(previous.Members).FirstOrDefault();
        if ((after ?? before) is not { } member)
        {
            return;
        }

        var leader = value.Ballot.Member;
        var author = Decode(next.Author) ?? new Author(ChangeSource.Member, nameOf(leader) ?? $"{leader}");
        var operation = Describe(before, after);
        var change = new MemberChange(
            next.Version,
            value.WallClock,
            author,
            operation,
            member.Id.Value,
            member.Address
        );
        _latest = (_latest.Count < MaxChanges ? _latest : _latest.RemoveAt(0)).Add(change);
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
