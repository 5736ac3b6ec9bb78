using PaxosStore.Testing;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Blackbox;

/// <summary>
/// Performs short black-box runs on PostgreSQL. The databases and the managed members need both cores: beside another
/// test, a member that restarts under load gets too little time to compile its code within the run's limit.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Heavy")]
[Trait("Suite", "Long")]
public class PostgresBlackboxTests(ITestOutputHelper output)
{
    private readonly BlackboxTests _runs = new(output);

    [SkippableTheory]
    [Trait("Shard", "Nightly")]
    [InlineData("database-restart", "all", "database-drop", "all", JournalChoice.Postgres)]
    [InlineData("database-failover", "leader", "kill", "follower", JournalChoice.PostgresEach)]
    public Task A_short_run_on_PostgreSQL_shows_no_violation(
        string first,
        string firstTarget,
        string second,
        string secondTarget,
        JournalChoice journal
    ) => _runs.A_short_run_shows_no_violation(first, firstTarget, second, secondTarget, compactEvery: 0, journal);
}
