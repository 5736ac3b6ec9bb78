using PaxosStore.Client;
using PaxosStore.Formats.Health;

namespace PaxosStore.Cli.Doctor;

/// <summary>The result of a check.</summary>
internal enum Verdict
{
    Ok,

    /// <summary>The check could not be made.</summary>
    Unknown,

    Problem,
}

/// <summary>One result of a check.</summary>
/// <param name="Status">The verdict.</param>
/// <param name="Message">The observation.</param>
/// <param name="Advice">The next step; null if the check passed, or if the quorum check has the next step.</param>
internal sealed record Finding(Verdict Status, string Message, string? Advice)
{
    internal static Finding Ok(string message) => new(Verdict.Ok, message, null);

    internal static Finding Problem(string message, string advice) => new(Verdict.Problem, message, advice);

    internal static Finding Of(Problem problem) =>
        Problem(
            problem.Title,
            problem.Command is { } command ? $"{problem.Remedy} The command is '{command}'." : problem.Remedy
        );

    internal static Finding Unknown(string message, string? advice = null) => new(Verdict.Unknown, message, advice);

    /// <summary>Reports a request that a check needed.</summary>
    internal static Finding Unknown(string message, PaxosStoreException failure) =>
        failure.Error == StoreError.Unavailable
            ? Unknown($"{message}: no answer")
            : Unknown(message, Hints.Explain(failure));

    /// <summary>Names the members on which a check lacked its data, if there are any.</summary>
    internal static IEnumerable<Finding> NotChecked(IEnumerable<MemberFacts> members) =>
        members
            .GroupBy(member => member.Metrics is null, member => member.Name)
            .Select(names =>
                names.Key
                    ? Unknown($"not checked on {string.Join(", ", names)}: no answer")
                    : Unknown(
                        $"not checked on {string.Join(", ", names)}: /metrics lacks the data",
                        "Run doctor again once the member serves requests. Another version may not report the data."
                    )
            );
}
