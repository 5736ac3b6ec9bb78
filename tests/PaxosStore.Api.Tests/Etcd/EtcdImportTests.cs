using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;
using PermissionType = Authpb.Permission.Types.Type;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Imports random databases from a real etcd.</summary>
[Trait("Suite", "Long")]
public class EtcdImportTests(ITestOutputHelper output)
{
    private const int DatabasesPerProcess = 20;
    private const int RequestsPerDatabase = 30;

    private static readonly string[] Flags = ["--unsafe-no-fsync", "--bcrypt-cost=4"];
    private static readonly ByteString Zero = ByteString.CopyFrom(0);

    private int _duplicatePermissions;

    [SkippableFact]
    public async Task An_imported_database_matches_etcd_and_survives_a_snapshot()
    {
        RealEtcd.Require();
        var databases = Profile.Choose(ci: DatabasesPerProcess, full: 1_000);

        for (var first = 0; first < databases; first += DatabasesPerProcess)
        {
            await using var process = await RealEtcd.StartAsync(Flags);
            using var etcd = new EtcdClient(process.Endpoint);
            var writer = new RandomEtcdWriter(etcd, new Random(first));
            for (var number = first; number < Math.Min(databases, first + DatabasesPerProcess); number++)
            {
                output.WriteLine($"database {number}");
                await writer.WriteAsync(RequestsPerDatabase);
                await CheckImportAsync(etcd, writer.CompactRevision);
            }
        }

        Assert.True(_duplicatePermissions > 0, "No database held a permission twice; import more of them.");
    }

    private async Task CheckImportAsync(EtcdClient etcd, long compactRevision)
    {
        var file = await DownloadAsync(etcd);
        KvBackupReader.CheckHash(Read, file.Length);
        var reader = new KvBackupReader(Read, file.Length);
        var view = reader.Restore(new RestoreOptions(RevisionBump: 0)).View;

        Assert.Equal(compactRevision, view.CompactRevision);
        await CompareHistoryAsync(etcd, view);
        await CompareLeasesAsync(etcd, view);
        await CompareUsersAsync(etcd, view.Auth);
        await CompareRolesAsync(etcd, view.Auth);
        AssertReadsBack(view);
        AssertReadsBack(reader.Restore(new RestoreOptions()).View);

        void Read(long offset, Span<byte> into) => file.AsSpan((int)offset, into.Length).CopyTo(into);
    }

    private static async Task<byte[]> DownloadAsync(EtcdClient etcd)
    {
        using var file = new MemoryStream();
        using var call = etcd.Maintenance.Snapshot(new());
        await foreach (var piece in call.ResponseStream.ReadAllAsync())
        {
            piece.Blob.WriteTo(file);
        }

        return file.ToArray();
    }

    private static async Task CompareHistoryAsync(EtcdClient etcd, KvView view)
    {
        var everything = new RangeOp(new KeyRange(Zero.Memory, ReadOnlyMemory<byte>.Empty));
        for (var revision = Math.Max(1, view.CompactRevision); revision <= view.Revision; revision++)
        {
            var expected = await etcd.Kv.RangeAsync(
                new()
                {
                    Key = Zero,
                    RangeEnd = Zero,
                    Revision = revision,
                }
            );
            var actual = view.Range(everything with { Revision = revision })
                .Kvs.Select(kv => new Mvccpb.KeyValue
                {
                    Key = ByteString.CopyFrom(kv.Key.Span),
                    Value = ByteString.CopyFrom(kv.Value.Span),
                    CreateRevision = kv.CreateRevision,
                    ModRevision = kv.ModRevision,
                    Version = kv.Version,
                    Lease = kv.Lease,
                });
            Assert.Equal(expected.Header.Revision, view.Revision);
            Assert.Equal(expected.Kvs, actual);
        }
    }

    private static async Task CompareLeasesAsync(EtcdClient etcd, KvView view)
    {
        var listed = await etcd.Lease.LeaseLeasesAsync(new());
        Assert.Equal(listed.Leases.Select(lease => lease.ID).Order(), view.LeaseIds());
        foreach (var id in view.LeaseIds())
        {
            var expected = await etcd.Lease.LeaseTimeToLiveAsync(new() { ID = id, Keys = true });
            var actual = view.Lease(id)!;
            Assert.Equal(expected.GrantedTTL, actual.GrantedTtlSeconds);
            AssertSameItems(expected.Keys.Select(key => Hex(key.Memory)), actual.Keys.Select(Hex));
        }
    }

    private static async Task CompareUsersAsync(EtcdClient etcd, AuthState auth)
    {
        Assert.Equal((await etcd.Auth.AuthStatusAsync(new())).AuthRevision, (ulong)auth.Revision);
        AssertSameItems((await etcd.Auth.UserListAsync(new())).Users, auth.Users.Keys);
        foreach (var user in auth.Users.Values)
        {
            AssertSameItems((await etcd.Auth.UserGetAsync(new() { Name = user.Name })).Roles, user.Roles);
        }
    }

    private async Task CompareRolesAsync(EtcdClient etcd, AuthState auth)
    {
        AssertSameItems((await etcd.Auth.RoleListAsync(new())).Roles, auth.Roles.Keys);

        // For the role root, etcd reports all keys instead of what it stores.
        foreach (var role in auth.Roles.Values.Where(role => role.Name != AuthState.Root))
        {
            var stored = (await etcd.Auth.RoleGetAsync(new() { Role = role.Name })).Perm;
            var ranges = stored
                .Where(p => AccessOf(p) != Access.None)
                .ToLookup(p => $"{Hex(p.Key.Memory)}-{Hex(p.RangeEnd.Memory)}", AccessOf);
            _duplicatePermissions += ranges.Count(range => range.Count() > 1);
            AssertSameItems(
                ranges.Select(range => $"{range.Key} {range.Aggregate((x, y) => x | y)}"),
                role.Permissions.Select(p => $"{Hex(p.Range.Start)}-{EndOf(p.Range)} {p.Access}")
            );
        }
    }

    private static void AssertReadsBack(KvView view)
    {
        using var reader = new KvSnapshotReader();
        foreach (var chunk in KvSnapshot.Write(view))
        {
            reader.Add(chunk.Span);
        }

        Assert.Equal(view.ComputeDigest(), reader.Complete().View.ComputeDigest());
    }

    private static void AssertSameItems(IEnumerable<string> expected, IEnumerable<string> actual) =>
        Assert.Equal(
            expected.Order(StringComparer.Ordinal),
            actual.Order(StringComparer.Ordinal),
            StringComparer.Ordinal
        );

    private static Access AccessOf(Authpb.Permission permission) =>
        permission.PermType switch
        {
            PermissionType.Read => Access.Read,
            PermissionType.Write => Access.Write,
            PermissionType.Readwrite => Access.ReadWrite,
            _ => Access.None,
        };

    private static string EndOf(KeyRange range) =>
        range.End switch
        {
            null => "",
            { IsEmpty: true } => "00",
            { } end => Hex(end),
        };

    private static string Hex(ReadOnlyMemory<byte> bytes) => Convert.ToHexString(bytes.Span);
}
