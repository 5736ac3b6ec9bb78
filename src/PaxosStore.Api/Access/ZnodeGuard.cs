using System.Net;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Users;

namespace PaxosStore.Api;

/// <summary>How a request could get past the ACLs of znodes.</summary>
internal enum AclBypass
{
    /// <summary>It can't.</summary>
    None,

    /// <summary>It makes a user or a member, who could. An operator may do that on a member's host.</summary>
    Indirect,

    /// <summary>It reads or replaces the znodes.</summary>
    Direct,
}

/// <summary>Keeps the other ports from giving away what ZooKeeper's port refuses, in a store without users.</summary>
/// <remarks>
/// Without users, every caller of etcd's port is an administrator. It could save a backup, or add the user root and
/// sign in, and so read a znode whose ACL shuts it out. Only root's certificate tells the operator from such a caller.
/// </remarks>
internal sealed class ZnodeGuard(IOptions<CommonOptions> options)
{
    /// <summary>Gets whether ZooKeeper's port refuses everything to a client without credentials.</summary>
    internal bool ProtectsAll => options.Value.ZnodesNeedSasl;

    internal static AclBypass Classify(KvCommand command) =>
        command switch
        {
            RestoreBeginCommand or SuspendCommand { Retires: true } => AclBypass.Direct,
            _ when ZnodeProtection.IsIgnoredBy(command) => AclBypass.Direct,
            UserAddCommand or UserPasswordCommand or UserRoleCommand => AclBypass.Indirect,
            _ => AclBypass.None,
        };

    /// <summary>Returns whether a caller that passes as an administrator has only the rights of anybody.</summary>
    internal static bool Applies(KvView view, Credentials credentials) =>
        !view.Auth.Enabled && credentials.CertifiedUser != AuthState.Root;

    /// <exception cref="KvException"><see cref="KvErrorCode.ZnodesProtected"/>.</exception>
    internal void Demand(KvView view, AclBypass bypass, Credentials credentials, EndPoint? remote)
    {
        var isLocal = remote is not IPEndPoint { Address: var address } || IPAddress.IsLoopback(address);
        if (
            Applies(view, credentials)
            && (bypass == AclBypass.Direct || (bypass == AclBypass.Indirect && !isLocal))
            && (ProtectsAll ? view.CountKeys(KeySpace.Znodes) > 0 : ZnodeProtection.ProtectsAny(view))
        )
        {
            throw new KvException(KvErrorCode.ZnodesProtected);
        }
    }

    /// <summary>Returns the row without its prefix, if that names a znode that not everybody may list.</summary>
    internal RequestRow Redact(KvView view, RequestRow row) =>
        row is { Client.Source: ChangeSource.ZooKeeper, Prefix: ['/', ..] }
        && !view.Auth.Enabled
        && (ProtectsAll || !ZnodeProtection.IsListed(view, row.Prefix.TrimEnd('/')))
            ? row with
            {
                Prefix = "/",
            }
            : row;
}
