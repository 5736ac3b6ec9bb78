namespace PaxosStore.Consensus;

/// <summary>The permanent ID of a member. A member that loses its journal needs a new ID.</summary>
/// <param name="Value">An opaque positive number.</param>
public readonly record struct MemberId(ulong Value) : IComparable<MemberId>
{
    /// <inheritdoc/>
    public int CompareTo(MemberId other) => Value.CompareTo(other.Value);

    /// <summary>Compares two IDs numerically.</summary>
    public static bool operator <(MemberId a, MemberId b) => a.Value < b.Value;

    /// <summary>Compares two IDs numerically.</summary>
    public static bool operator >(MemberId a, MemberId b) => a.Value > b.Value;

    /// <summary>Compares two IDs numerically.</summary>
    public static bool operator <=(MemberId a, MemberId b) => a.Value <= b.Value;

    /// <summary>Compares two IDs numerically.</summary>
    public static bool operator >=(MemberId a, MemberId b) => a.Value >= b.Value;

    /// <inheritdoc/>
    public override string ToString() => Value.ToString("x");
}

/// <summary>
/// Identifies one attempt by a member to become leader. Ballots are totally ordered and never reused, even across
/// restarts (Lamport, "Paxos Made Simple" §2.2: proposers take their proposal numbers from disjoint sets).
/// </summary>
/// <param name="Round">Attempt counter; compared first.</param>
/// <param name="Member">The member that attempts to lead, so that no two members share a ballot.</param>
public readonly record struct Ballot(long Round, MemberId Member) : IComparable<Ballot>
{
    /// <summary>A ballot lower than any that a member can use.</summary>
    public static readonly Ballot None;

    /// <inheritdoc/>
    public int CompareTo(Ballot other) =>
        Round != other.Round ? Round.CompareTo(other.Round) : Member.CompareTo(other.Member);

    /// <summary>Returns whether the first ballot is lower than the second.</summary>
    public static bool operator <(Ballot a, Ballot b) => a.CompareTo(b) < 0;

    /// <summary>Returns whether the first ballot is higher than the second.</summary>
    public static bool operator >(Ballot a, Ballot b) => a.CompareTo(b) > 0;

    /// <summary>Returns whether the first ballot is lower than or equal to the second.</summary>
    public static bool operator <=(Ballot a, Ballot b) => a.CompareTo(b) <= 0;

    /// <summary>Returns whether the first ballot is higher than or equal to the second.</summary>
    public static bool operator >=(Ballot a, Ballot b) => a.CompareTo(b) >= 0;

    /// <inheritdoc/>
    public override string ToString() => $"{Round}.{Member}";
}

/// <summary>A position in the log.</summary>
/// <param name="Number">The position, starting at 1.</param>
public readonly record struct Slot(long Number) : IComparable<Slot>
{
    /// <summary>The position before the first slot.</summary>
    public static readonly Slot Zero;

    /// <summary>The position after every slot.</summary>
    public static readonly Slot End = new(long.MaxValue);

    /// <summary>The slot after this one.</summary>
    public Slot Next => new(Number + 1);

    /// <summary>The slot before this one.</summary>
    public Slot Previous => new(Number - 1);

    /// <inheritdoc/>
    public int CompareTo(Slot other) => Number.CompareTo(other.Number);

    /// <summary>Returns the later of two slots.</summary>
    public static Slot Max(Slot a, Slot b) => a.Number >= b.Number ? a : b;

    /// <summary>Returns the earlier of two slots.</summary>
    public static Slot Min(Slot a, Slot b) => a.Number <= b.Number ? a : b;

    /// <summary>Returns whether the first slot is before the second.</summary>
    public static bool operator <(Slot a, Slot b) => a.Number < b.Number;

    /// <summary>Returns whether the first slot is after the second.</summary>
    public static bool operator >(Slot a, Slot b) => a.Number > b.Number;

    /// <summary>Returns whether the first slot is before or equal to the second.</summary>
    public static bool operator <=(Slot a, Slot b) => a.Number <= b.Number;

    /// <summary>Returns whether the first slot is after or equal to the second.</summary>
    public static bool operator >=(Slot a, Slot b) => a.Number >= b.Number;

    /// <summary>Returns the slot <paramref name="n"/> positions later.</summary>
    public static Slot operator +(Slot a, long n) => new(a.Number + n);

    /// <summary>Returns the slot <paramref name="n"/> positions earlier.</summary>
    public static Slot operator -(Slot a, long n) => new(a.Number - n);

    /// <summary>The distance between two slots.</summary>
    public static long operator -(Slot a, Slot b) => a.Number - b.Number;

    /// <inheritdoc/>
    public override string ToString() => $"#{Number}";
}
