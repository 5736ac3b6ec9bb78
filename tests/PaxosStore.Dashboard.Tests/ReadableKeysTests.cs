using CsCheck;
using PaxosStore.Api;
using PaxosStore.Dashboard.Access;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Testing;

namespace PaxosStore.Dashboard.Tests;

public class ReadableKeysTests
{
    private static readonly Gen<byte[]> Key = Gen.OneOf<byte>(0, 1, (byte)'/', 0xFF).Array[1, 3];

    private static readonly Gen<KeyRange> Range = Gen.OneOf(
        Key.Select(key => KeyRange.SingleKey(key)),
        Key.Select(key => KeyRange.Prefix(key)),
        Gen.Select(Key, Key, (start, end) => new KeyRange(start, end))
    );

    private static readonly Gen<Permission> Grant = Gen.Select(
        Gen.OneOf(Kv.Auth.Access.Read, Kv.Auth.Access.Write, Kv.Auth.Access.ReadWrite),
        Range,
        (access, range) => new Permission(access, range)
    );

    [Fact]
    public Task A_user_gets_exactly_the_keys_that_the_store_lets_them_read() =>
        Gen.Select(Key.Array[30], Grant.Array[0, 6], Key)
            .SampleAsync(
                async (keys, grants, start) =>
                {
                    var state = await CreateAsync(keys, grants);
                    var range = KeyRange.Prefix(start.AsMemory(1));
                    var expected = state
                        .View.Range(new RangeOp(range))
                        .Kvs.Where(key => state.Check(KeyRange.SingleKey(key.Key)) == KvErrorCode.None)
                        .Select(key => key.ModRevision)
                        .ToList();

                    var readable = new ReadableKeys(state);
                    Assert.Equal(expected, readable.Scan(range, batch: 2).Select(key => key.ModRevision));
                    Assert.Equal(expected.Count, readable.Count(range));
                    Assert.Equal(expected.DefaultIfEmpty().Max(), readable.LastChange(range));
                },
                iter: Profile.Cases(500)
            );

    private static async Task<CallerView> CreateAsync(byte[][] keys, Permission[] grants)
    {
        using var store = new InMemoryKvStore();
        KvCommand[] commands =
        [
            .. keys.Select(key => new WriteCommand(new PutOp(key, key))),
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", Grant: true),
            new UserAddCommand("alice", null),
            new RoleAddCommand("reader"),
            new UserRoleCommand("alice", "reader", Grant: true),
            .. grants.Where(IsNotEmpty).Select(grant => new RoleGrantCommand("reader", grant)),
            new AuthSwitchCommand(Enable: true),
        ];
        foreach (var command in commands)
        {
            await store.ExecuteAsync(command, CancellationToken.None);
        }

        return new CallerView(store.View, new Caller("alice", store.View.Auth.Revision));
    }

    private static bool IsNotEmpty(Permission grant) => grant.Range.Contains(grant.Range.Start.Span);
}
