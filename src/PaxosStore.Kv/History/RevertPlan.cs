using System.Collections.Immutable;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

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
            _ when Target?.Expiry is not null => ", with the rest of its time to live",
            _ => "",
        };
}

/// <summary>
/// The writes that put entries back as they were. It never touches an entry that is temporary now, so it takes no lock
/// from its holder. An entry that was temporary returns only with its <see cref="Expiry"/>.
/// </summary>
public sealed class RevertPlan
{
    private const int MaxCommandBytes = 256 << 10;

    private static readonly Comparer<ReadOnlyMemory<byte>> NameOrder = Comparer<ReadOnlyMemory<byte>>.Create(
        (x, y) => x.Span.SequenceCompareTo(y.Span)
    );

    /// <summary>Compares two lists of keys or znodes.</summary>
    /// <param name="space">The key space.</param>
    /// <param name="target">The entries as they were.</param>
    /// <param name="present">The entries now.</param>
    /// <param name="logTime">The present log time. Only a target from a backup can have a deadline before it.</param>
    public RevertPlan(
        KeySpace space,
        IEnumerable<EntryState> target,
        IEnumerable<EntryState> present,
        TimeSpan logTime = default
    )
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
            .. FindWrites(different.Where(pair => pair.Target is not null), logTime),
            .. FindDeletes(different.Where(pair => pair.Target is null).Reverse()),
        ];
    }

    /// <summary>Gets the key space.</summary>
    public KeySpace Space { get; }

    /// <summary>Gets the changes, in the order in which they must be made.</summary>
    public ImmutableArray<EntryDifference> Differences { get; }

    /// <summary>Gets the entries that differ, but are temporary or depend on a temporary znode.</summary>
    public LeftOut LeftOut { get; } = new();

    /// <summary>Gets the number of those.</summary>
    public int Skipped => (int)LeftOut.Total;

    /// <summary>Splits the changes into commands, which must be applied in this order.</summary>
    public IEnumerable<RevertCommand> Commands()
    {
        var steps = ImmutableArray.CreateBuilder<RevertStep>();
        var bytes = 0L;
        foreach (var difference in Differences)
        {
            var step = ToStep(difference);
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

    private static RevertStep ToStep(EntryDifference difference)
    {
        // A parent that was deleted has taken its counter along, and may have issued more numbers before that.
        var content = difference.Target?.Content;
        if (difference.Present is null && content is { NextSequence: > 0 and var next })
        {
            content = content with { NextSequence = next + NumberMargin.For(next) };
        }

        return new RevertStep(difference.Name, difference.Present?.Revision ?? 0, content)
        {
            Expiry = difference.Target?.Expiry,
        };
    }

    private static bool IsDifferent(EntryDifference pair) =>
        pair is not { Present: { } present, Target: { } target }
        || present.IsTemporary != target.IsTemporary
        || !target.Content.IsMetBy(present.Content);

    private static ReadOnlyMemory<byte> ParentOf(ReadOnlyMemory<byte> path) =>
        path[..Math.Max(0, path.Span.LastIndexOf((byte)'/'))];

    private IEnumerable<EntryDifference> FindWrites(IEnumerable<EntryDifference> pairs, TimeSpan logTime)
    {
        // The znodes that will be missing or temporary after the revert. Skip their children too: a create below a
        // missing or ephemeral parent would fail the whole command.
        var closed = new SortedSet<ReadOnlyMemory<byte>>(NameOrder);
        foreach (var pair in pairs)
        {
            var isZnode = Space == KeySpace.Znodes;
            LeftOutReason? obstacle = pair switch
            {
                { Present.IsTemporary: true } => LeftOutReason.Held,
                { Target: { IsTemporary: true, Expiry: null } target } => target.Obstacle,
                { Target: { Expiry: { } expiry, Children: 0 } } when expiry.Deadline <= logTime =>
                    LeftOutReason.Expired,
                { Target.IsTemporary: true, Present: not null } when isZnode => LeftOutReason.Dependent,
                { Present: null } when isZnode && closed.Contains(ParentOf(pair.Name)) => LeftOutReason.Dependent,
                _ => null,
            };
            if (obstacle is not { } reason)
            {
                yield return pair;
                continue;
            }

            LeftOut.Add(reason);
            if (pair.Present is null or { IsTemporary: true })
            {
                closed.Add(pair.Name);
            }
        }
    }

    private IEnumerable<EntryDifference> FindDeletes(IEnumerable<EntryDifference> pairs)
    {
        var deletedChildren = new SortedDictionary<ReadOnlyMemory<byte>, int>(NameOrder);
        foreach (var pair in pairs)
        {
            if (pair.Present!.IsTemporary || pair.Present.Children > deletedChildren.GetValueOrDefault(pair.Name))
            {
                LeftOut.Add(pair.Present.IsTemporary ? LeftOutReason.Held : LeftOutReason.Dependent);
                continue;
            }

            var parent = ParentOf(pair.Name);
            deletedChildren[parent] = deletedChildren.GetValueOrDefault(parent) + 1;
            yield return pair;
        }
    }
}
