using Etcdserverpb;
using static PaxosStore.Testing.Expect;
using WirePermission = Authpb.Permission;

namespace PaxosStore.Testing.Users;

/// <summary>
/// Creates root and four users with no, read, write and read-write access to <c>k/</c>. Each password equals the user
/// name. Lease 7 has a key under <c>k/</c>, and lease 8 has a key outside it.
/// </summary>
internal static class AuthTestUsers
{
    internal const string Root = "root";

    /// <summary>Gets all users but root.</summary>
    internal static IReadOnlyList<string> Users { get; } = ["nothing", "reader", "writer", "both"];

    /// <summary>Adds the users to an empty store and enables authentication.</summary>
    internal static async Task CreateAsync(EtcdClient client)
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
