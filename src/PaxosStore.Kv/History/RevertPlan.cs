using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>One entry that a revert changes.</summary>
/// <param name="Present">The entry now, or null if the revert creates it.</param>
/// <param name="Target">The entry as it was, or null if the revert deletes it.</param>
public sealed record EntryDifference(EntryState? Present, EntryState? Target)
{
    /// <summary>Gets the key or the path.</summary>
    public ReadOnlyMemory<byte> Name => (Present ?? Target)!.Name;

    /// <summary>Gets <c>create</c>, <c>change</c> or <c>delete</c>.</summary>
    public string Verb =>
        Present is null ? "create"
        : Target is null ? "delete"
        : "change";

    /// <summary>Gets what changes beside the value, as the end of a sentence; or an empty string.</summary>
    public string OtherChange =>
        (Present?.Content, Target?.Content) switch
        {
            ({ } now, { } then) when now.Flags != then.Flags => $", flags {now.Flags} -> {then.Flags}",
            ({ } now, { } then) when !now.HasAcl(then.Acl) => ", and the ACL",
            _ => "",
        };
}

/// <summary>
/// The writes that put entries back as they were. It leaves out every entry that is temporary, then or now, so that it
/// neither brings a lock back nor takes one from its holder.
/// </summary>
public sealed class RevertPlan
{
    private const int MaxCommandBytes = 256 << 10;

    private static readonly Comparer<ReadOnlyMemory<byte>> NameOrder = Comparer<ReadOnlyMemory<byte>>.Create(
        (x, y) => x.Span.SequenceCompareTo(y.Span)
    );

    /// <summary>Compares two lists of keys or znodes.</summary>
    public RevertPlan(KeySpace space, IEnumerable<EntryState> target, IEnumerable<EntryState> present)
    {
        Space = space;
        var pairs = new SortedDictionary<ReadOnlyMemory<byte>, EntryDifference>(NameOrder);
        foreach (var entry in present)
        {
            pairs[entry.Name] = new EntryDifference(entry, null);
        }

        foreach (var entry in target)
        {
            pairs[entry.Name] = new EntryDifference(pairs.GetValueOrDefault(entry.Name)?.Present, entry);
        }

        // A parent sorts before its children, so it is created first and deleted last.
        var different = pairs.Values.Where(IsDifferent).ToList();
        Differences =
        [
            .. FindWrites(different.Where(pair => pair.Target is not null)),
            .. FindDeletes(different.Where(pair => pair.Target is null).Reverse()),
        ];
        Skipped = different.Count - Differences.Length;
    }

    /// <summary>Gets the key space.</summary>
    public KeySpace Space { get; }

    /// <summary>Gets the changes, in the order in which they must be made.</summary>
    public ImmutableArray<EntryDifference> Differences { get; }

    /// <summary>Gets the number of entries that differ, but are temporary or depend on a temporary znode.</summary>
    public int Skipped { get; }

    /// <summary>Splits the changes into commands, which must be applied in this order.</summary>
    public IEnumerable<RevertCommand> Commands()
    {
        var steps = ImmutableArray.CreateBuilder<RevertStep>();
        var bytes = 0L;
        foreach (var difference in Differences)
        {
            var step = new RevertStep(difference.Name, difference.Present?.Revision ?? 0, difference.Target?.Content);
            if (steps.Count == RevertCommand.MaxSteps || (steps.Count > 0 && bytes + step.Bytes > MaxCommandBytes))
            {
                yield return new RevertCommand(Space, steps.DrainToImmutable());
                bytes = 0;
            }

            steps.Add(step);
            bytes += step.Bytes;
        }

        if (steps.Count > 0)
        {
            yield return new RevertCommand(Space, steps.DrainToImmutable());
        }
    }

    private static bool IsDifferent(EntryDifference pair) =>
        pair is not { Present: { } present, Target: { } target }
        || present.IsTemporary != target.IsTemporary
        || !target.Content.IsMetBy(present.Content);

    private static ReadOnlyMemory<byte> ParentOf(ReadOnlyMemory<byte> path) =>
        path[..Math.Max(0, path.Span.LastIndexOf((byte)'/'))];

    private IEnumerable<EntryDifference> FindWrites(IEnumerable<EntryDifference> pairs)
    {
        // The znodes that will be missing or temporary after the revert. Skip their children too: a create below a
        // missing or ephemeral parent would fail the whole command.
        var closed = new SortedSet<ReadOnlyMemory<byte>>(NameOrder);
        foreach (var pair in pairs)
        {
            var lacksParent = Space == KeySpace.Znodes && pair.Present is null && closed.Contains(ParentOf(pair.Name));
            if (!lacksParent && !pair.Target!.IsTemporary && pair.Present is not { IsTemporary: true })
            {
                yield return pair;
            }
            else if (pair.Present is null or { IsTemporary: true })
            {
                closed.Add(pair.Name);
            }
        }
    }

    private static IEnumerable<EntryDifference> FindDeletes(IEnumerable<EntryDifference> pairs)
    {
        var deletedChildren = new SortedDictionary<ReadOnlyMemory<byte>, int>(NameOrder);
        foreach (var pair in pairs)
        {
            if (!pair.Present!.IsTemporary && pair.Present.Children <= deletedChildren.GetValueOrDefault(pair.Name))
            {
                var parent = ParentOf(pair.Name);
                deletedChildren[parent] = deletedChildren.GetValueOrDefault(parent) + 1;
                yield return pair;
            }
        }
    }
}
