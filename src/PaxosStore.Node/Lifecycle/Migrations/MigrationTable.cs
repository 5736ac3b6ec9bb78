using System.Collections.Immutable;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Retired;

namespace PaxosStore.Node.Lifecycle.Migrations;

/// <summary>Lists the repairs that the data of earlier releases needs, in the order of their versions.</summary>
/// <remarks>
/// A row reads the state, and returns the commands that are still needed. It must return none for data that needs no
/// repair, because a new leader repeats an unfinished row, and all rows run again after a restore. Rows run outside the
/// state machine, so they may use a parser or the members' status, and a later release may change them.
/// </remarks>
internal static class MigrationTable
{
    public static ImmutableArray<Migration> Rows { get; } =
    [
        new(DataVersion.Format2, FeatureLevel.Initial, EndFormat1),
        new(DataVersion.PoliciesNarrowed, FeatureLevel.Second, PolicyMigration.FindSteps),
        new(DataVersion.UnusedApisClosed, FeatureLevel.Second, UnusedApiMigration.FindSteps),
    ];

    /// <summary>
    /// Returns the command that must precede all others of a member, or null. It follows every entry that a build of
    /// format 1 has chosen, and must precede the rise, so that no client meets the rules of that format.
    /// </summary>
    public static KvCommand? FindFirstCommand(KvView view) =>
        view.Cluster.DataVersion == DataVersion.Format1 ? new EndFormat1Command() : null;

    private static MigrationStep[] EndFormat1(KvView view, Func<Observation> observe) =>
        FindFirstCommand(view) is { } command ? [new(command, "end the rules of directory format 1")] : [];
}

/// <summary>Returns the steps that a migration still needs, or null if it can't run yet.</summary>
/// <param name="view">The state.</param>
/// <param name="observe">Returns the status of the members.</param>
internal delegate MigrationStep[]? FindSteps(KvView view, Func<Observation> observe);

/// <summary>A row of the <see cref="MigrationTable"/>.</summary>
/// <param name="Version">The version that the data has afterwards.</param>
/// <param name="Level">The feature level that has added the row, and so knows its commands.</param>
/// <param name="FindSteps">Its work.</param>
internal sealed record Migration(DataVersion Version, int Level, FindSteps FindSteps);

/// <summary>One command of a migration.</summary>
/// <param name="Command">The command.</param>
/// <param name="Purpose">Tells the operator what it does, in the imperative. Null if that is of no interest.</param>
internal sealed record MigrationStep(KvCommand Command, string? Purpose);
