namespace PaxosStore.Diagnostics;

/// <summary>The result of a check.</summary>
public enum Verdict
{
    /// <summary>The check has passed.</summary>
    Ok = 0,

    /// <summary>The check lacks its data.</summary>
    Unknown = 1,

    /// <summary>The check has failed.</summary>
    Problem = 2,
}

/// <summary>One result of a check.</summary>
/// <param name="Verdict">Whether it is a problem.</param>
/// <param name="Message">The observation. It never begins with a name, so a display may capitalize it.</param>
public sealed record Finding(Verdict Verdict, string Message)
{
    /// <summary>The sentence, without its period, for all advice that makes an operator restart a client.</summary>
    public const string PatroniRestart =
        "If a client is Patroni, pause it before you restart it, or it fails over (docs/use/patroni.md)";

    /// <summary>Gets the name of the check, such as <c>quorum</c>.</summary>
    public string Check { get; init; } = "";

    /// <summary>Gets what to do, in whole sentences, or null.</summary>
    public string? Advice { get; init; }

    /// <summary>Gets the command with which the advice ends, if it can succeed now.</summary>
    public string? Command { get; init; }

    /// <summary>Gets the IDs of the members that it is about.</summary>
    public IReadOnlyList<ulong> MemberIds { get; init; } = [];

    /// <summary>Gets whether the cluster refuses writes because of it.</summary>
    public bool StopsWrites { get; init; }

    /// <summary>Gets whether it follows from the cluster's settings, and not from a fault.</summary>
    public bool IsSetup { get; init; }

    /// <summary>Gets whether the members' certificates or access differ, as during a rolling change.</summary>
    public bool IsDisagreement { get; init; }

    /// <summary>Gets whether it is normal for some seconds after a start or an election.</summary>
    public bool MayPass { get; init; }

    internal static Finding Ok(string message) => new(Verdict.Ok, message);

    internal static Finding Unknown(string message, bool mayPass) =>
        new(Verdict.Unknown, message) { MayPass = mayPass };

    internal static Finding Problem(string message, string advice, params IEnumerable<MemberCondition> members) =>
        new(Verdict.Problem, message) { Advice = advice, MemberIds = [.. members.Select(member => member.Id)] };
}
