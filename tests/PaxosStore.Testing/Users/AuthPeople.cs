using Authpb;
using Etcdserverpb;
using static PaxosStore.Testing.Expect;
using WirePermission = Authpb.Permission;

namespace PaxosStore.Testing.Users;

/// <summary>
/// Root, and users that may do nothing, read, write or both below <c>k/</c>. Each user's password is its name. Lease 7
/// has a key below <c>k/</c>, lease 8 a key elsewhere.
/// </summary>
internal static class AuthPeople
{
    internal const string Root = "root";

    /// <summary>All users but root.</summary>
    internal static IReadOnlyList<string> Users { get; } = ["nothing", "reader", "writer", "both"];

    /// <summary>Adds the users to an empty store, and switches the checking of callers on.</summary>
    internal static async Task SettleAsync(EtcdClient client)
    {
        foreach (var user in (string[])[Root, .. Users])
        {
            await client.Auth.UserAddAsync(new AuthUserAddRequest { Name = user, Password = user });
            await client.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = user });
            await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = user, Role = user });
        }

        await GrantAsync(client, "reader", WirePermission.Types.Type.Read);
        await GrantAsync(client, "writer", WirePermission.Types.Type.Write);
        await GrantAsync(client, "both", WirePermission.Types.Type.Readwrite);
        await client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 7, TTL = 600 });
        await client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 8, TTL = 600 });
        await client.PutAsync("k/1", lease: 7);
        await client.PutAsync("x", lease: 8);
        await client.Auth.AuthEnableAsync(new AuthEnableRequest());
    }

    private static async Task GrantAsync(EtcdClient client, string role, WirePermission.Types.Type type) =>
        await client.Auth.RoleGrantPermissionAsync(
            new AuthRoleGrantPermissionRequest
            {
                Name = role,
                Perm = new WirePermission
                {
                    PermType = type,
                    Key = Bytes("k/"),
                    RangeEnd = Bytes("k0"),
                },
            }
        );
}
