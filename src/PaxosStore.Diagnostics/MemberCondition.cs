using PaxosStore.Kv;

namespace PaxosStore.Diagnostics;

/// <summary>How a call to a member's client port has failed.</summary>
public enum PortFault
{
    /// <summary>Nothing listens there.</summary>
    Refused = 0,

    /// <summary>The call has timed out.</summary>
    Silent = 1,

    /// <summary>Something answers, but not the member.</summary>
    Other = 2,
}

/// <summary>A failed call to a member's client port.</summary>
/// <param name="MemberId">The member.</param>
/// <param name="Fault">The kind of failure.</param>
/// <param name="Reason">Its description.</param>
public sealed record PortFailure(ulong MemberId, PortFault Fault, string Reason);

/// <summary>One member, as all observers together see it.</summary>
/// <param name="Info">Its entry in the member list.</param>
/// <param name="Last">Its newest status, or null if no observer has one.</param>
public sealed record MemberCondition(MemberInfo Info, AgedStatus? Last)
{
    /// <summary>Gets the ID.</summary>
    public ulong Id => Info.Id;

    /// <summary>Gets the name, or the ID of a member that has never run.</summary>
    public string Name => Info.Name.Length > 0 ? Info.Name : Last?.Status.Name ?? $"{Id:x}";

    /// <summary>Gets whether the member list gives it a vote.</summary>
    public bool IsVoter => !Info.IsNonVoting;

    /// <summary>Gets whether it was added, and has never run.</summary>
    public bool IsPending => Info is { Name: "", IsNonVoting: true } && Last is null;

    /// <summary>Gets its status, or null if that is old or missing.</summary>
    public MemberStatus? Status => Last is { IsCurrent: true } ? Last.Status : null;

    /// <summary>Gets whether no chain of working links leads to it, and a peer has given up on it.</summary>
    public bool IsUnreachable { get; init; }

    /// <summary>Gets the process that answers at its address instead, or null.</summary>
    public Stranger? Stranger { get; init; }

    /// <summary>Gets why its client port did not answer, or null if it did or was not asked.</summary>
    public PortFailure? Port { get; init; }

    /// <summary>Gets the slots that it lacks of those that others had seconds ago, or null if unknown.</summary>
    public long? Lag { get; init; }

    /// <summary>Gets whether nothing is known that keeps it from voting.</summary>
    public bool MayVote =>
        !IsUnreachable
        && Status is null or { LacksVote: false, Storage: { Level: not DiskLevel.Full, IsDatabaseDown: false } };
}
