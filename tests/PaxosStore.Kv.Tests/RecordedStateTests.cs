using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Users;
using Repository = PaxosStore.Testing.Processes.Repository;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// Loads a snapshot and a backup that each feature level has written of a secured store. Never replace the fixtures of
/// a frozen level.
/// </summary>
/// <remarks>
/// A round trip misses a change that affects both the writer and the reader. For example, if the backup's entry for the
/// API settings got another name, a restore of an older backup would find none, and open the closed APIs.
/// </remarks>
public class RecordedStateTests
{
    private const SnapshotTag Flags = SnapshotTag.Detached | SnapshotTag.WithSpace;
    private const string PasswordHash = "$2a$10$hash";

    private static readonly string Large = new('v', 1_000);
    private static readonly string Fixtures = Path.Combine(Repository.Root, "tests/PaxosStore.Kv.Tests/Fixtures");

    // For each level, the first 32 digits of the snapshot's digest and of the backup's.
    private static readonly Dictionary<int, string> Digests = new()
    {
        [1] = "1A4743269DFA0B1E99ADB5DB641D43CC B92673AB2F1028DE4F44EBF93A8A6659",
        [2] = "B27EFE0DF883896FD381E6C1E931392D 9F0A47DA241E80DEAC7008C4FAFC1933",
        [3] = "BFD2CA5A56047B076063AD4352D8EDAC F663364124D49D52BDFFC2642496827C",
    };

    public static TheoryData<int> Levels => [.. Enumerable.Range(FeatureLevel.Initial, FeatureLevel.Frozen)];

    [Theory]
    [MemberData(nameof(Levels))]
    public void A_snapshot_with_every_record_and_a_secured_backup_load_as_they_were_recorded(int level)
    {
        var snapshotFile = Path.Combine(Fixtures, $"level-{level}.snapshot");
        var backupFile = Path.Combine(Fixtures, $"level-{level}.backup");
        var isNew = level == FeatureLevel.Latest && !File.Exists(snapshotFile);
        if (isNew)
        {
            WriteFixtures(snapshotFile, backupFile);
        }

        var bytes = File.ReadAllBytes(snapshotFile);
        if (level == FeatureLevel.Latest)
        {
            AssertHasEveryTag(bytes);
        }

        var snapshot = LoadSnapshot(bytes);
        var backup = BackupTests.Read(File.ReadAllBytes(backupFile)).View;

        AssertSecured(snapshot.Auth);
        AssertSecured(backup.Auth);
        Assert.Equal("root", snapshot.Auth.Token("token", snapshot.LogTime)?.User);
        Assert.Equal(snapshot.Restore!.Offer.Length, snapshot.Restore.ReceivedBytes);
        Assert.Equal("la /app", string.Join(' ', backup.Quotas.All.Select(quota => quota.Prefix)));
        Assert.Equal(level, backup.Cluster.Settings.FeatureLevel);
        Assert.Equal(snapshot.Cluster.Incarnation, backup.Cluster.MigratedFrom);
        Assert.Equal(snapshot.Cluster.ClockLead, backup.Cluster.ClockLead);
        Assert.True(backup.Cluster.ClockLead > 0);
        Assert.Equal(level >= FeatureLevel.Third, snapshot.Cluster.DataVersion == DataVersion.UnusedApisClosed);
        Assert.Equal(ReadBackPropertyTests.BackupContent(snapshot), ReadBackPropertyTests.BackupContent(backup));

        var digests = $"{Bytes.Digest(snapshot)[..32]} {Bytes.Digest(backup)[..32]}";
        Assert.True(digests == Digests.GetValueOrDefault(level), $"Level {level} has the digests \"{digests}\".");
        Assert.False(isNew, $"The latest level had no fixtures. Commit {snapshotFile} and {backupFile}.");
    }

    private static void AssertHasEveryTag(byte[] snapshot)
    {
        var found = new SnapshotDraft(snapshot)
            .Records.Select(record => (SnapshotTag)record[0])
            .SelectMany(tag => new[] { tag & ~Flags, tag & Flags })
            .Append(SnapshotTag.End);
        Assert.Empty(Enum.GetValues<SnapshotTag>().Except(found));
    }

    private static void AssertSecured(AuthState auth)
    {
        Assert.True(auth.Enabled);
        Assert.Equal(new ApiSettings("apps/", ClosesConsul: true, ClosesZooKeeper: true), auth.Apis);
        Assert.Equal(PasswordHash, auth.Users["root"].PasswordHash);
        Assert.Null(auth.Users["ann"].PasswordHash);
        Assert.True(auth.Users["ann"].Has("app"));
        var permissions = auth.Roles["app"]
            .Permissions.Select(p => $"{p.Access} {p.Range.Space} {Bytes.Text(p.Range.Start)}");
        Assert.Equal("Read User a, Write User b, ReadWrite Znodes c", string.Join(", ", permissions));
    }

    private static KvView LoadSnapshot(byte[] bytes)
    {
        var detached = new DetachedValueCollection();
        using var reader = new KvSnapshotReader { Detached = detached };
        reader.Add(bytes);
        var values = new MemoryValues();
        Assert.Single(detached).MoveTo(values, values.Add(Bytes.Of(Large).Span).Location);
        return reader.Complete().View;
    }

    private static void WriteFixtures(string snapshotFile, string backupFile)
    {
        var machine = new StateMachineHarness { ClockOffsetMs = 1_800_000_000_000 };
        machine.RaiseLevel(FeatureLevel.Latest);
        foreach (var command in GetCommands(machine))
        {
            machine.Time += TimeSpan.FromSeconds(1);
            var result = machine.Run(command with { Caller = Caller.Member });
            Assert.False(result is RefusedResult, $"{command.GetType().Name}: {(result as RefusedResult)?.Code}");
        }

        using var hash = KvSnapshot.NewHash();
        var chunks = KvSnapshot.WriteDetached(machine.View, KvSnapshot.DefaultChunkBytes, hash, []);
        Directory.CreateDirectory(Fixtures);
        File.WriteAllBytes(backupFile, BackupTests.Write(machine.State));
        File.WriteAllBytes(snapshotFile, chunks.SelectMany(chunk => chunk.ToArray()).ToArray());
    }

    /// <summary>The caller applies each command before it asks for the next one.</summary>
    private static IEnumerable<KvCommand> GetCommands(StateMachineHarness machine)
    {
        yield return new PublishMemberCommand(1, "n1", ["http://n1:2379"], "http://n1:2380");
        yield return new RecordDataVersionCommand(DataVersion.UnusedApisClosed, RestoreId: 0);
        yield return new ConsulRootCommand("apps/");
        yield return new WriteCommand(new PutOp(Bytes.Of("compacted"), Bytes.Of("value")));

        // This index is ahead of the clock, so the store gets a clock lead.
        yield return new ConsulMigrationCommand(1L << 43);
        yield return new CompactCommand(machine.View.Revision);
        yield return new LeaseGrantCommand(5, 600);
        yield return new WriteCommand(new PutOp(Bytes.Of("large"), Bytes.Of(Large)) { Lease = 5 })
        {
            Origin = new Author(ChangeSource.Etcd, address: "10.0.0.1"),
        };
        yield return new WriteCommand(new PutOp(Bytes.Of("expiring"), Bytes.Of("value")) { TtlSeconds = 600 });
        yield return new QuotaSetCommand(new(KeySpace.User, "la", "app", new Footprint(9_000, 3_000)));
        yield return new QuotaSetCommand(new(KeySpace.Znodes, "/app", "", Footprint.InMemory(5_000)));
        yield return new RegisterClientCommand(3);
        yield return new NumberedWriteCommand(3, 1, 1, new DeleteRangeOp(KeyRange.SingleKey(Bytes.Of("compacted"))));

        var znodes = new KeyRange(Bytes.Of("c"), ReadOnlyMemory<byte>.Empty) { Space = KeySpace.Znodes };
        yield return new RoleAddCommand("app");
        yield return new RoleGrantCommand("app", new Permission(Access.Read, KeyRange.SingleKey(Bytes.Of("a"))));
        yield return new RoleGrantCommand("app", new Permission(Access.Write, Bytes.Range("b", "c")));
        yield return new RoleGrantCommand("app", new Permission(Access.ReadWrite, znodes));
        yield return new UserAddCommand("ann", null);
        yield return new UserRoleCommand("ann", "app", Grant: true);
        yield return new UserAddCommand("root", PasswordHash);
        yield return new UserRoleCommand("root", "root", Grant: true);
        yield return new AuthSwitchCommand(Enable: true);
        yield return new ApiSwitchCommand(ClientApi.Consul, Close: true);
        yield return new ApiSwitchCommand(ClientApi.ZooKeeper, Close: true);
        yield return new AclTokenCommand(AclTokenMode.Create, [], new AclToken("a", "secret", "", [], false, 0, 0));
        yield return new AuthenticateCommand("root", machine.View.Auth.Revision, "token", TtlSeconds: 600);

        var source = new StateMachineHarness();
        source.Put("restored", "value");
        var image = RestoreTests.ImageOf(source);
        yield return new RestoreBeginCommand(image.Offer);
        foreach (var piece in image.Pieces(pieceBytes: 100))
        {
            yield return piece;
        }

        yield return new AlarmCommand(Raise: true, MemberId: 1, AlarmKind.NoSpace);
    }
}
