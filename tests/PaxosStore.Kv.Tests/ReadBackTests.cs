namespace PaxosStore.Kv.Tests;

/// <summary>Unusual states that commands or imports reach survive a snapshot and a backup.</summary>
public class ReadBackTests
{
    [Fact]
    public void A_lease_with_the_smallest_id_reads_back()
    {
        var machine = new Machine();
        machine.Run(new LeaseGrantCommand(long.MinValue, 86_400));
        machine.Put("key", "value", long.MinValue);

        AssertSnapshotReadsBack(machine.View);
        var restored = BackupTests.Read(BackupTests.Write(machine.State)).View;
        Assert.Equal([long.MinValue], restored.LeaseIds());
        AssertSnapshotReadsBack(restored);
    }

    [Theory]
    [InlineData(2, 2, Access.ReadWrite)]
    [InlineData(0, 1, Access.ReadWrite)]
    [InlineData(0, 0, Access.Read)]
    [InlineData(0, 7, Access.Read)]
    public void A_permission_that_etcd_holds_twice_is_imported_once(int first, int second, Access expected)
    {
        var role = new ByteWriter(64);
        Protobuf.Bytes(role, 1, "app"u8);
        foreach (var type in (int[])[first, second])
        {
            var permission = new ByteWriter(64);
            Protobuf.Number(permission, 1, type);
            Protobuf.Bytes(permission, 2, "/app"u8);
            Protobuf.Message(role, 2, permission.Written);
        }

        var image = new BoltImage(
        [
            new BoltBucket(EtcdBuckets.Keys, []),
            new BoltBucket(EtcdBuckets.Roles, [new BoltEntry(Bytes.Of("app"), role.WrittenMemory)]),
        ]);
        var view = BackupTests.Read([.. image.Pieces().SelectMany(piece => piece.ToArray())]).View;

        AssertSnapshotReadsBack(view);
        Assert.Equal(expected, Assert.Single(view.Auth.Roles["app"].Permissions).Access);
    }

    private static void AssertSnapshotReadsBack(KvView view) =>
        Assert.Equal(Bytes.Digest(view), Bytes.Digest(Bytes.Restore(Bytes.Snapshot(view)).View));
}
