using Authpb;
using Etcdserverpb;
using PaxosStore.Client.Transport;

namespace PaxosStore.Client.Administration;

/// <summary>The access that a role has to a range of keys.</summary>
public enum KeyAccess
{
    /// <summary>Read and watch.</summary>
    Read,

    /// <summary>Put and delete.</summary>
    Write,

    /// <summary>Read, watch, put and delete.</summary>
    ReadWrite,
}

/// <summary>A permission of a role.</summary>
/// <param name="Range">The keys.</param>
/// <param name="Access">The access to these keys.</param>
public sealed record KeyPermission(KeyRange Range, KeyAccess Access);

/// <summary>Manages users and roles. While authentication is enabled, this needs the role <c>root</c>.</summary>
public sealed class AuthClient
{
    private readonly Connection _connection;

    internal AuthClient(Connection connection) => _connection = connection;

    /// <summary>Whether the store ignored the client's user at the last sign-in, as authentication was off.</summary>
    public bool IsUserIgnored => _connection.Identity.IsIgnored;

    /// <summary>Returns whether authentication is enabled.</summary>
    public async Task<bool> IsEnabledAsync(CancellationToken cancellationToken = default)
    {
        var reply = await _connection
            .CallAsync(
                CallKind.Read,
                new AuthStatusRequest(),
                static (member, request, options) => member.Auth.AuthStatusAsync(request, options),
                cancellationToken
            )
            .ConfigureAwait(false);
        return reply.Enabled;
    }

    /// <summary>Lists the names of all users.</summary>
    public async Task<IReadOnlyList<string>> ListUsersAsync(CancellationToken cancellationToken = default)
    {
        var reply = await _connection
            .CallAsync(
                CallKind.Read,
                new AuthUserListRequest(),
                static (member, request, options) => member.Auth.UserListAsync(request, options),
                cancellationToken
            )
            .ConfigureAwait(false);
        return [.. reply.Users];
    }

    /// <summary>Lists the names of all roles.</summary>
    public async Task<IReadOnlyList<string>> ListRolesAsync(CancellationToken cancellationToken = default)
    {
        var reply = await _connection
            .CallAsync(
                CallKind.Read,
                new AuthRoleListRequest(),
                static (member, request, options) => member.Auth.RoleListAsync(request, options),
                cancellationToken
            )
            .ConfigureAwait(false);
        return [.. reply.Roles];
    }

    /// <summary>Returns the roles of a user.</summary>
    public async Task<IReadOnlyList<string>> GetRolesAsync(string user, CancellationToken cancellationToken = default)
    {
        var reply = await _connection
            .CallAsync(
                CallKind.Read,
                new AuthUserGetRequest { Name = user },
                static (member, request, options) => member.Auth.UserGetAsync(request, options),
                cancellationToken
            )
            .ConfigureAwait(false);
        return [.. reply.Roles];
    }

    /// <summary>Returns the permissions of a role.</summary>
    public async Task<IReadOnlyList<KeyPermission>> GetPermissionsAsync(
        string role,
        CancellationToken cancellationToken = default
    )
    {
        var reply = await _connection
            .CallAsync(
                CallKind.Read,
                new AuthRoleGetRequest { Role = role },
                static (member, request, options) => member.Auth.RoleGetAsync(request, options),
                cancellationToken
            )
            .ConfigureAwait(false);
        return
        [
            .. reply.Perm.Select(permission => new KeyPermission(
                new KeyRange(permission.Key.Memory, permission.RangeEnd.Memory),
                (KeyAccess)permission.PermType
            )),
        ];
    }

    /// <summary>Enables authentication. The user <c>root</c> must exist and have the role <c>root</c>.</summary>
    public Task EnableAsync(CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthEnableRequest(),
            static (member, request, options) => member.Auth.AuthEnableAsync(request, options),
            cancellationToken
        );

    /// <summary>Disables authentication.</summary>
    public Task DisableAsync(CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthDisableRequest(),
            static (member, request, options) => member.Auth.AuthDisableAsync(request, options),
            cancellationToken
        );

    /// <summary>Adds a user. A user without a password signs in by certificate only.</summary>
    public Task AddUserAsync(string user, string? password, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthUserAddRequest
            {
                Name = user,
                Password = password ?? "",
                Options = new UserAddOptions { NoPassword = password is null },
            },
            static (member, request, options) => member.Auth.UserAddAsync(request, options),
            cancellationToken
        );

    /// <summary>Changes a user's password.</summary>
    public Task ChangePasswordAsync(string user, string password, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthUserChangePasswordRequest { Name = user, Password = password },
            static (member, request, options) => member.Auth.UserChangePasswordAsync(request, options),
            cancellationToken
        );

    /// <summary>Deletes a user.</summary>
    public Task DeleteUserAsync(string user, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthUserDeleteRequest { Name = user },
            static (member, request, options) => member.Auth.UserDeleteAsync(request, options),
            cancellationToken
        );

    /// <summary>Adds a role without permissions.</summary>
    public Task AddRoleAsync(string role, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthRoleAddRequest { Name = role },
            static (member, request, options) => member.Auth.RoleAddAsync(request, options),
            cancellationToken
        );

    /// <summary>Deletes a role.</summary>
    public Task DeleteRoleAsync(string role, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthRoleDeleteRequest { Role = role },
            static (member, request, options) => member.Auth.RoleDeleteAsync(request, options),
            cancellationToken
        );

    /// <summary>Grants a role to a user.</summary>
    public Task GrantRoleAsync(string user, string role, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthUserGrantRoleRequest { User = user, Role = role },
            static (member, request, options) => member.Auth.UserGrantRoleAsync(request, options),
            cancellationToken
        );

    /// <summary>Revokes a role from a user.</summary>
    public Task RevokeRoleAsync(string user, string role, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthUserRevokeRoleRequest { Name = user, Role = role },
            static (member, request, options) => member.Auth.UserRevokeRoleAsync(request, options),
            cancellationToken
        );

    /// <summary>Gives a role access to a range of keys.</summary>
    public Task GrantPermissionAsync(
        string role,
        KeyRange range,
        KeyAccess access,
        CancellationToken cancellationToken = default
    ) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthRoleGrantPermissionRequest
            {
                Name = role,
                Perm = new Permission
                {
                    Key = ToWire.Wrap(range.Start),
                    RangeEnd = ToWire.Wrap(range.End),
                    PermType = (Permission.Types.Type)access,
                },
            },
            static (member, request, options) => member.Auth.RoleGrantPermissionAsync(request, options),
            cancellationToken
        );

    /// <summary>Revokes a permission from a role. The range must exactly match the range that was granted.</summary>
    public Task RevokePermissionAsync(string role, KeyRange range, CancellationToken cancellationToken = default) =>
        _connection.CallAsync(
            CallKind.Write,
            new AuthRoleRevokePermissionRequest
            {
                Role = role,
                Key = ToWire.Wrap(range.Start),
                RangeEnd = ToWire.Wrap(range.End),
            },
            static (member, request, options) => member.Auth.RoleRevokePermissionAsync(request, options),
            cancellationToken
        );
}
