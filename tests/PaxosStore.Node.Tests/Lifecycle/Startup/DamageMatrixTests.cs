using PaxosStore.Sql;

namespace PaxosStore.Node.Tests.Lifecycle.Startup;

/// <summary>
/// Damages one member of a killed cluster and starts it three times. The member must either serve all acknowledged
/// data, or fail with recovery instructions and change no file. The cases in which it serves are slow, so only a subset
/// runs unless the profile is full.
/// </summary>
[Trait("Suite", "Long")]
public sealed class DamageMatrixTests(StoppedClusters clusters) : IClassFixture<StoppedClusters>
{
    private const string Victim = "a";

    // Expected outcomes: the member serves, or its startup error contains one of the other strings.
    private const string Serves = "serves";
    private const string Restore = "paxosctl offline restore";
    private const string Replace = "it replaces itself";
    private const string Upgrade = "start the version that wrote it";

    private static readonly int[] Sizes = [1, 3];
    private static readonly string[] Faults = ["missing", "empty", "zeroed", "cut", "flipped", "newer", "foreign"];

    private static readonly string[] Steps = ["waiting for peers", "journal moved", "identity moved"];

    private static readonly Dictionary<string, Func<string, string[]>> Targets = new()
    {
        ["identity"] = directory => [Path.Combine(directory, "identity")],
        ["first segment"] = directory => DiskDamage.Segments(directory)[..1],
        ["middle segment"] = directory => DiskDamage.Segments(directory)[1..2],
        ["last segment"] = directory => DiskDamage.Segments(directory)[^1..],
        ["every segment"] = DiskDamage.Segments,
        ["snapshot"] = DiskDamage.Snapshots,
        ["spare"] = directory => [Path.Combine(directory, "journal", "spare")],
        ["lock"] = directory => [Path.Combine(directory, "LOCK")],
    };

    private static readonly (int, string, string)[] DefaultCases =
    [
        (1, "spare", "cut"),
        (1, "lock", "missing"),
        (3, "last segment", "missing"),
        (3, "snapshot", "cut"),
        (3, "identity", "flipped"),
    ];

    public static IEnumerable<object[]> FileCases =>
        from size in Sizes
        from target in Targets.Keys
        from fault in Faults
        where (target, fault) is not (("spare", "newer") or ("lock", not "missing"))
        let outcome = OutcomeOf(size, target, fault)
        where Profile.IsFull || outcome != Serves || DefaultCases.Contains((size, target, fault))
        select new object[] { size, target, fault, outcome };

    public static IEnumerable<object[]> FlagCases =>
        from size in Sizes
        from testCase in new[]
        {
            (Flag: "token", Outcome: Serves),
            (Flag: "initial cluster", Outcome: Serves),
            (Flag: "existing", Outcome: Serves),
            (Flag: "name", Outcome: Serves),
            (Flag: "peer URL", Outcome: size == 1 ? Serves : "--members-moved"),
            (Flag: "name and peer URL", Outcome: "belongs to member"),
            (Flag: "storage", Outcome: "without --storage-connection"),
            (Flag: "feature level", Outcome: Upgrade),
        }
        where Profile.IsFull || testCase.Outcome != Serves || (size, testCase.Flag) == (1, "initial cluster")
        select new object[] { size, testCase.Flag, testCase.Outcome };

    public static IEnumerable<object[]> ReplacementSteps =>
        from step in Steps
        where Profile.IsFull || step == "identity moved"
        select new object[] { step };

    [Theory]
    [MemberData(nameof(FileCases))]
    public async Task A_member_with_damaged_files_recovers_or_fails_safely(
        int size,
        string target,
        string fault,
        string outcome
    )
    {
        await using var cluster = clusters.Copy(size);
        var directory = cluster.DirectoryOf(Victim);
        var files = Targets[target](directory);
        if (fault == "foreign")
        {
            files = Swap(files, Targets[target](clusters.OtherMember));
        }
        else
        {
            Array.ForEach(files, file => Damage(file, fault));
        }

        var damaged = files.Where(File.Exists).Select(DiskDamage.Hash).ToHashSet();

        await AssertOutcomeAsync(cluster, size, outcome);

        // The member reuses the spare file.
        if (target is "spare")
        {
            return;
        }

        Assert.Superset(
            damaged,
            Directory.GetFiles(directory, "*", SearchOption.AllDirectories).Select(DiskDamage.Hash).ToHashSet()
        );
    }

    [Theory]
    [MemberData(nameof(FlagCases))]
    public async Task A_member_with_wrong_flags_starts_or_fails_safely(int size, string flag, string outcome)
    {
        await using var cluster = clusters.Copy(size);
        if (flag.EndsWith("peer URL", StringComparison.Ordinal))
        {
            cluster.Move(Victim);
        }

        if (flag == "feature level")
        {
            DiskDamage.SetIdentityField(cluster.DirectoryOf(Victim), "feature-level", 1_000);
        }

        var otherMembers = new[] { Victim, "x", "y" }.ToDictionary(
            name => name,
            name => new Uri(cluster.PeerUrl(name))
        );

        await AssertOutcomeAsync(cluster, size, outcome, settings => flag switch
            {
                "token" => settings with { ClusterToken = "other" },
                "initial cluster" => settings with { InitialCluster = otherMembers },
                "existing" => settings with { ClusterState = ClusterState.Existing },
                "name" or "name and peer URL" => settings with { Name = "other" },
                "storage" => settings with
                {
                    Sql = new SqlStorage("SQLite.MS", $"Data Source={settings.DataDirectory}/db"),
                },
                _ => settings,
            });
    }

    /// <summary>Starts a damaged member without peers, then moves its files as a crash after the step would.</summary>
    [Theory]
    [MemberData(nameof(ReplacementSteps))]
    public async Task A_replacement_resumes_after_a_crash(string step)
    {
        await using var cluster = clusters.Copy(3);
        var directory = cluster.DirectoryOf(Victim);
        await BeginReplacementAsync(cluster);
        var aside = Directory.CreateDirectory(Path.Combine(directory, "member.damaged-1")).FullName;
        string[] moved = step switch
        {
            "journal moved" => ["journal"],
            "identity moved" => ["journal", "snapshots", "identity"],
            _ => [],
        };
        Array.ForEach(moved, name => Directory.Move(Path.Combine(directory, name), Path.Combine(aside, name)));

        await AssertOutcomeAsync(cluster, 3, Serves);
    }

    [Fact]
    public async Task A_damaged_member_that_waits_for_its_peers_recovers_if_a_snapshot_covers_the_damage()
    {
        await using var cluster = clusters.Copy(3);
        await BeginReplacementAsync(cluster);
        await cluster.RequestRecoveryAsync(Victim);
        await AssertOutcomeAsync(cluster, 1, Serves);
    }

    private static string OutcomeOf(int size, string target, string fault) =>
        (target, fault) switch
        {
            ("spare" or "lock", _) => Serves,
            (_, "newer") => Upgrade,
            ("identity", not "foreign") => size == 1 ? "paxosctl offline recover" : Serves,
            (not "snapshot", "foreign") => size == 1 ? Restore : Replace,
            _ => size == 1 ? Restore : Serves,
        };

    private static void Damage(string file, string fault)
    {
        switch (fault)
        {
            case "missing":
                File.Delete(file);
                break;
            case "empty":
                File.WriteAllBytes(file, []);
                break;
            case "zeroed":
                File.WriteAllBytes(file, new byte[new FileInfo(file).Length]);
                break;
            case "cut":
                DiskDamage.Cut(file);
                break;
            case "flipped":
                DiskDamage.Flip(file);
                break;
            default:
                DiskDamage.MakeNewer(file);
                break;
        }
    }

    private static string[] Swap(string[] own, string[] foreign)
    {
        Array.ForEach(own, File.Delete);
        var copies = Array.ConvertAll(foreign, file =>
            Path.Combine(Path.GetDirectoryName(own[0])!, Path.GetFileName(file))
        );
        foreach (var (source, copy) in foreign.Zip(copies))
        {
            File.Copy(source, copy, overwrite: true);
        }

        return copies;
    }

    private static async Task BeginReplacementAsync(InProcessCluster cluster)
    {
        var directory = cluster.DirectoryOf(Victim);
        DiskDamage.Flip(DiskDamage.Segments(directory)[1]);
        var before = DiskDamage.Segments(directory).Select(DiskDamage.Hash).ToList();
        cluster.Start(Victim, StoppedClusters.Names(3));
        await cluster.LogsAsync(Victim, "asks the others to replace it");
        await cluster.StopAsync(Victim);
        Assert.Equal(before, DiskDamage.Segments(directory).Select(DiskDamage.Hash));
    }

    private static async Task AssertOutcomeAsync(
        InProcessCluster cluster,
        int size,
        string outcome,
        Func<MemberSettings, MemberSettings>? adjust = null
    )
    {
        var names = StoppedClusters.Names(size);
        if (outcome != Serves)
        {
            var reason = await DiskDamage.AssertRefusedAsync(cluster.DirectoryOf(Victim), () =>
                cluster.Start(Victim, names, adjust: adjust)
            );
            Assert.Contains(outcome, reason, StringComparison.Ordinal);
            return;
        }

        foreach (var peer in names[1..])
        {
            cluster.Start(peer, names);
        }

        var written = StoppedClusters.Keys;
        for (var start = 0; start < 3; start++)
        {
            var member = cluster.Start(Victim, names, adjust: adjust);
            await cluster.ReadyAsync(Victim);
            for (var i = 0; i < written; i++)
            {
                Assert.Equal(StoppedClusters.Value(i), cluster.Local(Victim, $"k{i}"));
            }

            await cluster.EventuallyAsync("the member votes", () =>
                member.Store.Status is { LacksVote: false, IsNonVoting: false }
            );

            // Enough for a snapshot and the clean-up after it.
            for (var end = written + 45; written < end; written++)
            {
                await cluster.PutAsync(Victim, $"k{written}", StoppedClusters.Value(written));
            }

            await cluster.StopAsync(Victim);
        }
    }
}
