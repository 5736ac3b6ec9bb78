using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>Fills an etcd with unusual data. It uses few keys and names, so that requests affect each other.</summary>
internal sealed class RandomEtcdWriter(EtcdClient etcd, Random random)
{
    private static readonly long[] LeaseIds = [long.MinValue, -1, 1, long.MaxValue];
    private static readonly long[] Ttls = [86_400, int.MaxValue, 9_000_000_000];

    // The last two sort differently in UTF-8 and UTF-16.
    private static readonly string[] Names = ["root", "a\0b", "\uFFFD", "\U0001F600"];
    private static readonly byte[] KeyBytes = [0, 1, (byte)'/', 0x80, 0xfe, 0xff];

    private long _revision = 1;

    /// <summary>The revision of the last compaction; -1 before the first.</summary>
    public long CompactRevision { get; private set; } = -1;

    /// <summary>Sends requests until etcd has accepted <paramref name="count"/> of them.</summary>
    public async Task WriteAsync(int count)
    {
        var refused = 0;
        for (var accepted = 0; accepted < count; )
        {
            try
            {
                await SendAsync();
                accepted++;
            }
            catch (RpcException e) when (IsRefusal(e.StatusCode) && refused < 10 * count)
            {
                refused++;
            }
        }
    }

    private static bool IsRefusal(StatusCode code) =>
        code
            is StatusCode.InvalidArgument
                or StatusCode.NotFound
                or StatusCode.FailedPrecondition
                or StatusCode.OutOfRange;

    private Task SendAsync() =>
        random.Next(40) switch
        {
            < 8 => etcd.Kv.PutAsync(Put()).ResponseAsync,
            < 14 => TxnAsync(),
            < 16 => etcd.Kv.DeleteRangeAsync(Delete()).ResponseAsync,
            < 18 => CompactAsync(),
            < 21 => etcd.Lease.LeaseGrantAsync(new() { ID = Pick(LeaseIds), TTL = Pick(Ttls) }).ResponseAsync,
            < 22 => etcd.Lease.LeaseRevokeAsync(new() { ID = Pick(LeaseIds) }).ResponseAsync,
            < 25 => etcd.Auth.UserAddAsync(User()).ResponseAsync,
            < 26 => etcd.Auth.UserDeleteAsync(new() { Name = Pick(Names) }).ResponseAsync,
            < 29 => etcd.Auth.RoleAddAsync(new() { Name = Pick(Names) }).ResponseAsync,
            < 30 => etcd.Auth.RoleDeleteAsync(new() { Role = Pick(Names) }).ResponseAsync,
            < 34 => etcd.Auth.UserGrantRoleAsync(new() { User = Pick(Names), Role = Pick(Names) }).ResponseAsync,
            < 35 => etcd.Auth.UserRevokeRoleAsync(new() { Name = Pick(Names), Role = Pick(Names) }).ResponseAsync,
            < 37 => etcd.Auth.RoleRevokePermissionAsync(new() { Role = Pick(Names), Key = Key() }).ResponseAsync,
            _ => GrantAsync(),
        };

    private async Task TxnAsync()
    {
        var txn = new TxnRequest
        {
            Compare =
            {
                new Compare { Key = Key(), Version = 0 },
            },
        };
        for (var i = random.Next(8); i > 0; i--)
        {
            var branch = OneIn(3) ? txn.Failure : txn.Success;
            var op = OneIn(4) ? new RequestOp { RequestDeleteRange = Delete() } : new() { RequestPut = Put() };
            branch.Add(op);

            // etcd 3.5 accepts a put after an open-ended range delete. A compaction at that revision then loses the
            // key, and the next read crashes etcd.
            if (op.RequestDeleteRange?.RangeEnd is [0])
            {
                break;
            }
        }

        _revision = (await etcd.Kv.TxnAsync(txn)).Header.Revision;
    }

    private async Task CompactAsync()
    {
        var revision = OneIn(3) ? _revision : random.NextInt64(Math.Max(0, CompactRevision), _revision + 1);
        await etcd.Kv.CompactAsync(new() { Revision = revision, Physical = OneIn(2) });
        CompactRevision = revision;
    }

    // etcd stores a permission twice when another one with the same key precedes it.
    private async Task GrantAsync()
    {
        var role = Pick(Names);
        var key = Key();
        ByteString[] ends = [ByteString.Empty, ByteString.CopyFrom(0), ByteString.CopyFrom([.. key, 0xff])];
        for (var i = 0; i < 4; i++)
        {
            var type = (Authpb.Permission.Types.Type)random.Next(4);
            var permission = new Authpb.Permission
            {
                Key = key,
                RangeEnd = Pick(ends),
                PermType = type,
            };
            await etcd.Auth.RoleGrantPermissionAsync(new() { Name = role, Perm = permission });
        }
    }

    private AuthUserAddRequest User() =>
        OneIn(2)
            ? new() { Name = Pick(Names), Password = "secret" }
            : new()
            {
                Name = Pick(Names),
                Options = new() { NoPassword = true },
            };

    private PutRequest Put()
    {
        // Some values span several pages of the database.
        var value = new byte[random.Next(OneIn(20) ? 20_000 : 8)];
        random.NextBytes(value);
        return new PutRequest
        {
            Key = Key(),
            Value = ByteString.CopyFrom(value),
            Lease = OneIn(3) ? Pick(LeaseIds) : 0,
        };
    }

    private DeleteRangeRequest Delete() => new() { Key = Key(), RangeEnd = OneIn(3) ? Key() : ByteString.Empty };

    private ByteString Key() =>
        OneIn(2) ? ByteString.CopyFrom(Pick(KeyBytes)) : ByteString.CopyFrom(Pick(KeyBytes), Pick(KeyBytes));

    private T Pick<T>(T[] choices) => choices[random.Next(choices.Length)];

    private bool OneIn(int cases) => random.Next(cases) == 0;
}
