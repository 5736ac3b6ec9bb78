using System.Text.RegularExpressions;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Retired;
using Repository = PaxosStore.Testing.Processes.Repository;

namespace PaxosStore.Kv.Tests;

/// <summary>The state machine and the APIs know only today's rules; see <c>add-a-command.md</c>.</summary>
public partial class LevelTests
{
    private static readonly RecordDataVersionCommand Record = new(DataVersion.UnusedApisClosed, RestoreId: 0);

    // The files and folders under src that may name a level or a format.
    private static readonly string[] Allowed =
    [
        // These define the levels, and keep the cluster's.
        "PaxosStore.Kv/Machine/FeatureLevel.cs",
        "PaxosStore.Kv/Machine/Cluster/ClusterMetadata.cs",
        "PaxosStore.Kv/Machine/Cluster/DataVersion.cs",
        // These hold the old behaviour, and decode it.
        "PaxosStore.Kv/Machine/LevelRules.cs",
        "PaxosStore.Kv/Retired/",
        "PaxosStore.Kv/CommandTable.cs",
        // These only report the level.
        "PaxosStore.Api.Etcd/Metrics/StoreMetrics.cs",
        "PaxosStore.Api.Etcd/Admin/RestoreService.cs",
    ];

    /// <summary>It reads the sources, because the compiler leaves no trace of a constant.</summary>
    [Fact]
    public void No_other_code_of_the_state_machine_or_of_an_API_names_a_level_or_a_format()
    {
        var sources = Path.Combine(Repository.Root, "src");
        var projects = Directory.GetDirectories(sources, "PaxosStore.Api*").Append($"{sources}/PaxosStore.Kv");

        var found =
            from project in projects
            from file in Directory.GetFiles(project, "*.cs", SearchOption.AllDirectories)
            let name = Path.GetRelativePath(sources, file).Replace('\\', '/')
            where !name.Contains("/obj/", StringComparison.Ordinal)
            where !Allowed.Any(allowed => name.StartsWith(allowed, StringComparison.Ordinal))
            from match in Level().Matches(CommentOrDeclaration().Replace(File.ReadAllText(file), ""))
            select $"{name}: {match.Value}";

        Assert.Empty(found);
    }

    [Fact]
    public void A_command_is_proposed_only_from_its_level_on_also_within_another()
    {
        var store = new StateMachineHarness();
        store.RaiseLevel(FeatureLevel.Second);
        KvCommand[] commands =
        [
            Record,
            new SequenceCommand([new CompactCommand(1), Record]),
            new ComparedCommand(Record, 0, 0, []),
        ];

        Assert.All(commands, command =>
            Assert.Equal(
                KvErrorCode.FeatureLevelTooLow,
                Assert.Throws<KvException>(() => Proposal.Adapt(command, store.View)).Code
            )
        );

        store.RaiseLevel(FeatureLevel.Third);
        Assert.All(commands, command => Assert.Same(command, Proposal.Adapt(command, store.View)));
    }

    [Fact]
    public void The_version_of_the_data_only_grows_and_survives_a_snapshot()
    {
        var store = new StateMachineHarness();
        store.RaiseLevel(FeatureLevel.Latest);

        store.RunAll([Record, Record with { Version = DataVersion.Format1 }]);

        Assert.Equal(Record.Version, Bytes.Restore(Bytes.Snapshot(store.View)).View.Cluster.DataVersion);
    }

    [Fact]
    public void Restored_data_is_migrated_again_although_a_late_command_reports_on_the_former()
    {
        var (store, source) = (new StateMachineHarness(), new StateMachineHarness());
        store.RaiseLevel(FeatureLevel.Latest);
        store.Run(Record);
        Assert.Equal(DataVersion.Format2, BackupTests.Read(BackupTests.Write(store.State)).View.Cluster.DataVersion);
        var image = RestoreTests.ImageOf(source, id: 5);

        store.RunAll([new RestoreBeginCommand(image.Offer), .. image.Pieces(), new RestoreCommitCommand(5)]);

        Assert.Equal(KvErrorCode.RestoreNotFound, store.Try(Record));
        Assert.Equal(DataVersion.Format2, store.View.Cluster.DataVersion);
        Assert.Equal(KvErrorCode.None, store.Try(Record with { RestoreId = 5 }));
    }

    [GeneratedRegex(@"\b(FeatureLevel|DataVersion|RequiredLevel|PaxosStore\.Kv\.Retired)\b|Format1|LevelRules\.Of\b")]
    private static partial Regex Level();

    /// <summary>Every command declares its level, which only <see cref="Proposal"/> acts on.</summary>
    [GeneratedRegex(@"//.*|(override|virtual) int RequiredLevel\(\) =>[^;]*;")]
    private static partial Regex CommentOrDeclaration();
}
