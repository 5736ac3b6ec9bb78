using System.CommandLine;
using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using PaxosStore.Cli.History;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client.Administration;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;
using Paxosstorepb;

namespace PaxosStore.Cli.Commands;

/// <summary>Gives a new application all that it needs to share a cluster.</summary>
internal static class AppCommands
{
    private static readonly Argument<string> Name = Symbols.Operand("NAME", "The name of its user and its role.");

    internal static Command Create() =>
        CtlCommand.Group(
            "app",
            "Set up applications that share the cluster.",
            CtlCommand.Online(
                "add",
                "Give an application a user, a role, a prefix and a quota.",
                AddAsync,
                [
                    Name,
                    QuotaCommands.Prefix,
                    QuotaCommands.Size,
                    QuotaCommands.Memory,
                    AuthCommands.Api,
                    UserCommands.NoPassword,
                ],
                $"{UserCommands.PasswordSources} With --api zookeeper, the application gets a znode with an ACL. "
                    + "It reaches no other znodes, whatever their ACLs say."
            )
        );

    private static async Task<int> AddAsync(CommandContext context)
    {
        var name = context.Get(Name);
        var api = AuthCommands.GetApi(context);
        var auth = context.Client.Auth;
        CheckArguments(context, name, api);
        if ((await auth.ListUsersAsync(context.Cancellation)).Contains(name))
        {
            throw new CtlException(
                $"the user {name} exists: choose another name, delete the user, or only run 'paxosctl quota set'"
            );
        }

        var (quota, old) = await QuotaCommands.PlanAsync(context, name);
        if (old is { Application: not "" } && old.Application != name)
        {
            throw new CtlException(
                SafeText.Escape($"{old.Prefix} belongs to the application {old.Application}: choose another prefix")
            );
        }

        // All checks precede the first change, and the user comes last, so an interrupted command can be run again.
        var isZnode = api == StoreApi.ZooKeeper;
        var exists = isZnode
            ? await CheckZnodeAsync(context, quota.Prefix)
            : await CheckRoleAsync(context, name, quota.Prefix);
        var password = context.Get(UserCommands.NoPassword)
            ? null
            : await UserCommands.ReadPasswordAsync(context, name);
        var row = await QuotaCommands.ApplyAsync(context, quota);
        if (!exists)
        {
            await (
                isZnode
                    ? CreateZnodeAsync(context, quota.Prefix, name, password!)
                    : auth.AddRoleAsync(name, context.Cancellation)
            );
        }

        var confining = isZnode ? ZnodeScope.RolePrefix + quota.Prefix : ZnodeScope.EmptyRole;
        if (!(await auth.ListRolesAsync(context.Cancellation)).Contains(confining))
        {
            await auth.AddRoleAsync(confining, context.Cancellation);
        }

        if (!isZnode)
        {
            var range = Client.KeyRange.Prefix(quota.Prefix);
            await auth.GrantPermissionAsync(name, range, KeyAccess.ReadWrite, context.Cancellation);
        }

        await auth.AddUserAsync(name, password, context.Cancellation);
        foreach (var role in isZnode ? [confining] : (string[])[confining, name])
        {
            await auth.GrantRoleAsync(name, role, context.Cancellation);
        }

        var access = (isZnode, exists) switch
        {
            (false, _) => $"whose role {name} may read and write {quota.Prefix}",
            (true, false) => $"and the znode {quota.Prefix} with an ACL for that user",
            (true, true) => $"and left the ACL of the existing znode {quota.Prefix} as it is",
        };
        context.Output.Result($"added the user {name}, {access}\n{QuotaCommands.Describe(row)}", row);
        await WarnOfOpenAccessAsync(context, api);
        return Ctl.Success;
    }

    private static async Task WarnOfOpenAccessAsync(CommandContext context, StoreApi api)
    {
        if ((await context.Client.Apis.GetStatusAsync(context.Cancellation)).Open.Contains(api))
        {
            context.Output.Warn(
                "warning: the API still serves clients without credentials; close it with "
                    + $"'paxosctl auth enable --api {AuthCommands.NameOf(api)}'"
            );
        }
    }

    private static void CheckArguments(CommandContext context, string name, StoreApi api)
    {
        if (name == "root" || !name.All(letter => char.IsLetterOrDigit(letter) || letter is '-' or '_' or '.'))
        {
            throw new UsageException("NAME must consist of letters, digits, '-', '_' and '.', and must not be root");
        }

        var prefix = context.Get(QuotaCommands.Prefix);
        if (api != StoreApi.ZooKeeper && !prefix.EndsWith('/'))
        {
            throw new UsageException($"PREFIX must end with a slash, or {name} could also read {prefix}-other/");
        }

        if (api == StoreApi.ZooKeeper && prefix is not ['/', .., not '/'])
        {
            throw new UsageException("PREFIX must be the path of a znode, such as /app");
        }

        if (api == StoreApi.ZooKeeper && context.Get(UserCommands.NoPassword))
        {
            throw new UsageException("the ACL of the znode needs a password: remove --no-password");
        }
    }

    /// <summary>Returns whether the role exists. Throws if it would give the application other keys too.</summary>
    private static async Task<bool> CheckRoleAsync(CommandContext context, string role, string prefix)
    {
        if (!(await context.Client.Auth.ListRolesAsync(context.Cancellation)).Contains(role))
        {
            return false;
        }

        var permissions = await context.Client.Auth.GetPermissionsAsync(role, context.Cancellation);
        if (permissions.Any(permission => permission.Range != Client.KeyRange.Prefix(prefix)))
        {
            throw new CtlException($"the role {role} exists, and covers other keys: choose another name, or delete it");
        }

        return true;
    }

    /// <summary>Returns whether the znode exists. Throws if it can't be created.</summary>
    private static async Task<bool> CheckZnodeAsync(CommandContext context, string path)
    {
        var parent = path[..path.LastIndexOf('/')];
        if (parent.Length > 0 && !await ExistsAsync(parent))
        {
            throw new CtlException($"the znode {parent} does not exist: create it, or choose a path directly below /");
        }

        return await ExistsAsync(path);

        async Task<bool> ExistsAsync(string znode)
        {
            var selection = new Selection { Name = ByteString.CopyFromUtf8(znode), Znodes = true };
            return (await context.ListAsync(new ListRequest { Selection = selection })).Entries.Count > 0;
        }
    }

    /// <summary>Creates the znode by a revert, which is the only way to write one through the etcd API.</summary>
    private static async Task CreateZnodeAsync(CommandContext context, string path, string user, string password)
    {
#pragma warning disable CA5350 // ZooKeeper's protocol fixes the hash function.
        var digest = Convert.ToBase64String(SHA1.HashData(Encoding.UTF8.GetBytes($"{user}:{password}")));
#pragma warning restore CA5350
        var content = new EntryContent(ReadOnlyMemory<byte>.Empty)
        {
            Acl =
            [
                new AclEntry(ZnodeRights.All, new AclId("digest", $"{user}:{digest}")),
                new AclEntry(ZnodeRights.All, new AclId("sasl", user)),
            ],
        };
        var create = new RevertStep(Encoding.UTF8.GetBytes(path), SeenRevision: 0, content);
        await context.RevertAsync(new RevertCommand(KeySpace.Znodes, [create]));
    }
}
