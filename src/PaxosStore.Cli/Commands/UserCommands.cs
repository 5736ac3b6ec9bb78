using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Commands;

/// <summary>Commands that manage users.</summary>
internal static class UserCommands
{
    private const string Root = "root";
    internal const string PasswordSources =
        "The password comes from PAXOSCTL_NEW_PASSWORD, or else from a prompt or the first line of standard input.";

    private static readonly Argument<string> User = Symbols.Operand("NAME", "The user's name.");
    private static readonly Option<string[]> Roles = new("--role")
    {
        Description = "A role to grant; may be repeated.",
        HelpName = "ROLE",
    };
    internal static readonly Option<bool> NoPassword = Symbols.Switch(
        "--no-password",
        "Sign in only by a client certificate with this name."
    );

    internal static Command Create() =>
        CtlCommand.Group(
            "user",
            "Manage users.",
            CtlCommand.Online("list", "List the users and their roles.", ListAsync, []),
            CtlCommand.Online(
                "add",
                "Add a user.",
                AddAsync,
                [User, Roles, NoPassword],
                $"{PasswordSources} The user root gets the role root."
            ),
            CtlCommand.Online("passwd", "Change a user's password.", ChangePasswordAsync, [User], PasswordSources),
            CtlCommand.Online("delete", "Delete a user.", DeleteAsync, [User]),
            CtlCommand.Online("grant-role", "Grant a role to a user.", GrantAsync, [User, RoleCommands.Role]),
            CtlCommand.Online("revoke-role", "Revoke a role from a user.", RevokeAsync, [User, RoleCommands.Role])
        );

    private static async Task<int> ListAsync(CommandContext context)
    {
        var rows = new List<UserRow>();
        foreach (var user in await context.Client.Auth.ListUsersAsync(context.Cancellation))
        {
            rows.Add(new UserRow(user, await context.Client.Auth.GetRolesAsync(user, context.Cancellation)));
        }

        context.Output.Table(rows, new("user", row => row.User), new("roles", row => string.Join(',', row.Roles)));
        return Ctl.Success;
    }

    private static async Task<int> AddAsync(CommandContext context)
    {
        var user = context.Get(User);
        if (user.Contains(':', StringComparison.Ordinal))
        {
            throw new UsageException($"NAME must not contain a colon. {PasswordSources}");
        }

        // Check the roles first, so that a typo does not leave a user without them.
        string[] roles = [.. (context.Get(Roles) ?? []).Union(user == Root ? [Root] : [])];
        var known = await context.Client.Auth.ListRolesAsync(context.Cancellation);
        if (roles.Except([.. known, Root]).FirstOrDefault() is { } missing)
        {
            throw new CtlException($"the role {missing} does not exist: create it with 'paxosctl role add'");
        }

        var password = context.Get(NoPassword) ? null : await ReadPasswordAsync(context, user);
        await context.Client.Auth.AddUserAsync(user, password, context.Cancellation);
        foreach (var role in roles)
        {
            await context.Client.Auth.GrantRoleAsync(user, role, context.Cancellation);
        }

        var granted =
            roles.Length == 0
                ? "no role"
                : $"the role{(roles.Length > 1 ? "s" : "")} {SafeText.Escape(string.Join(", ", roles))}";
        context.Output.Result($"added the user {user} with {granted}", new UserRow(user, roles));
        return Ctl.Success;
    }

    private static async Task<int> ChangePasswordAsync(CommandContext context)
    {
        var user = context.Get(User);
        await context.Client.Auth.ChangePasswordAsync(
            user,
            await ReadPasswordAsync(context, user),
            context.Cancellation
        );
        context.Output.Result($"changed the password of {user}", new JsonObject { ["user"] = user });
        return Ctl.Success;
    }

    private static async Task<int> DeleteAsync(CommandContext context)
    {
        var user = context.Get(User);
        await context.Client.Auth.DeleteUserAsync(user, context.Cancellation);
        context.Output.Result($"deleted the user {user}", new JsonObject { ["user"] = user });
        return Ctl.Success;
    }

    private static async Task<int> GrantAsync(CommandContext context)
    {
        var user = context.Get(User);
        var role = context.Get(RoleCommands.Role);
        await context.Client.Auth.GrantRoleAsync(user, role, context.Cancellation);
        context.Output.Result(
            $"granted the role {role} to {user}",
            new JsonObject { ["user"] = user, ["role"] = role }
        );
        return Ctl.Success;
    }

    private static async Task<int> RevokeAsync(CommandContext context)
    {
        var user = context.Get(User);
        var role = context.Get(RoleCommands.Role);
        await context.Client.Auth.RevokeRoleAsync(user, role, context.Cancellation);
        context.Output.Result(
            $"revoked the role {role} from {user}",
            new JsonObject { ["user"] = user, ["role"] = role }
        );
        return Ctl.Success;
    }

    internal static async Task<string> ReadPasswordAsync(CommandContext context, string user)
    {
        var password = context.GetVariable("PAXOSCTL_NEW_PASSWORD");
        if (password is not null)
        {
            // The variable may be left from an earlier command, and takes the place of standard input.
            context.Output.Warn($"the password for {user} comes from PAXOSCTL_NEW_PASSWORD");
        }
        else if (context.Prompts.CanAsk)
        {
            password = await context.Prompts.AskSecretAsync($"New password for {user}:");
            if (password != await context.Prompts.AskSecretAsync("Repeat the password:"))
            {
                throw new CtlException("the passwords differ, so nothing was changed: try again");
            }
        }
        else
        {
            password = await TextFile
                .ReadLineAsync(context.Terminal.Input, "the password on standard input", context.Cancellation)
                .WaitAsync(context.Cancellation);
        }

        return string.IsNullOrEmpty(password)
            ? throw new UsageException($"the password is empty. {PasswordSources}")
            : password;
    }

    internal sealed record UserRow(string User, IReadOnlyList<string> Roles);
}
