using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

// A restore widens no access, wherever the permission is stored.
public partial class RestoreMergeTests
{
    private static readonly string[] Users = ["ann", "bob", "cat"];
    private static readonly string[] Paths = ["/a", "/b", "/c"];
    private static readonly string[] Roles = ["one", "two", ZnodeScope.EmptyRole, ZnodeScope.RolePrefix + "/a"];

    [Fact]
    public void Every_user_has_the_same_access_before_and_after_a_restore()
    {
        var changed = 0;
        for (var seed = 0; seed < 60; seed++)
        {
            var random = new Random(seed);
            _store = NewStore();
            var zooKeeper = Connect();
            Assert.All(Paths, path => Create(zooKeeper, path));
            EnableAuth();
            ChangeAccess(random, zooKeeper);
            var (saved, backup) = (ListAccess(), Save());
            ChangeAccess(random, zooKeeper);
            var before = ListAccess();

            Restore(backup, seed % 3 == 0 ? "other cluster" : "own");

            // A restore may only close more: an API that the backup closes, and a znode that only the backup protects.
            var after = ListAccess();
            Assert.Empty(after.Except(before).Select(right => $"seed {seed}: {right}"));
            Assert.All(before.Except(after), right => Assert.Matches("^(open|acl) ", right));
            changed += saved.Except(before).Any() ? 1 : 0;
        }

        Assert.InRange(changed, 50, 60);
    }

    private void ChangeAccess(Random random, ZnodeSession zooKeeper)
    {
        for (var i = 0; i < 50; i++)
        {
            var (user, role, path) = (Pick(Users), Pick(Roles), Pick(Paths));
            var keys = KeyRange.Prefix(Bytes.Of(path));
            var space = random.Next(3) == 0 ? KeySpace.User : KeySpace.Znodes;
            ImmutableArray<AclEntry> acl = [new(Pick([ZnodeRights.Read, ZnodeRights.All]), DigestOf(user))];
            KvCommand command = random.Next(16) switch
            {
                < 3 => new UserAddCommand(user, "hash"),
                3 => new UserDeleteCommand(user),
                4 => new RoleAddCommand(role),
                5 or 6 => new UserRoleCommand(user, role, Grant: random.Next(3) > 0),
                7 => new RoleGrantCommand(role, new Permission(Pick([Access.Read, Access.ReadWrite]), keys)),
                8 => new RoleRevokeCommand(role, keys),
                9 or 10 => new QuotaSetCommand(
                    new PrefixQuota(space, Pick([path, path, "/"]), Pick([user, user, ""]), default)
                ),
                11 => new QuotaRemoveCommand(space, Pick([path, "/"])),
                12 => new ApiSwitchCommand(Pick([ClientApi.Consul, ClientApi.ZooKeeper]), Close: random.Next(2) == 0),
                13 => new AclTokenCommand(AclTokenMode.Create, [], Token with { Accessor = user, Secret = user }),
                14 => new AclDeleteCommand(IsToken: true, user),
                _ => new ZnodeWriteCommand(
                    zooKeeper,
                    [AclId.Super],
                    [new ZnodeSetAcl(path, Pick([acl, ZnodeAcl.Open]))]
                ),
            };
            _store.Run(command with { Caller = Caller.Member });
        }

        T Pick<T>(T[] choices) => choices[random.Next(choices.Length)];
    }

    private static AclId DigestOf(string user) => new("digest", $"{user}:hash");

    /// <summary>Asks the product's own checks what each user and each token may do.</summary>
    private List<string> ListAccess()
    {
        var (view, rights) = (_store.View, new List<string>());
        rights.AddRange(Enum.GetValues<ClientApi>().Where(view.Auth.IsOpen).Select(api => $"open {api}"));
        foreach (var user in view.Auth.Users.Keys)
        {
            var caller = new Caller(user, view.Auth.Revision);
            var authorizer = new Authorizer(view.Auth, view.Leases, caller);
            rights.Add($"user {user}");
            rights.AddRange(Paths.Where(ZnodeScope.Of(view, caller).Contains).Select(path => $"scope {user} {path}"));
            foreach (var path in Paths)
            {
                rights.AddRange(
                    from access in (Access[])[Access.Read, Access.Write]
                    where authorizer.Check(access, KeyRange.SingleKey(Bytes.Of(path))) == KvErrorCode.None
                    select $"key {user} {access} {path}"
                );
                rights.AddRange(
                    from right in (ZnodeRights[])[ZnodeRights.Read, ZnodeRights.Write]
                    where new ZnodeTree(view).Find(path)!.Acl.Allows([DigestOf(user)], right)
                    select $"acl {user} {right} {path}"
                );
            }
        }

        return rights;
    }
}
