using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;

namespace PaxosStore.Kv.Consul;

/// <summary>
/// Stages one command's changes to ACL tokens and policies, and to the users and roles derived from them.
/// </summary>
internal sealed class AclEdit
{
    private const long RuleBytes = 256;

    private readonly CatalogEdit _edit;
    private ImmutableSortedDictionary<string, AuthUser> _users;
    private ImmutableSortedDictionary<string, AuthRole> _roles;
    private AuthTokens _signedIn;
    private string _root;

    /// <summary>
    /// Creates the built-in records if they are missing, and removes expired tokens. The APIs reject expired tokens
    /// even before they are removed.
    /// </summary>
    public AclEdit(CatalogEdit edit)
    {
        _edit = edit;
        _users = edit.State.Auth.Users;
        _roles = edit.State.Auth.Roles;
        _signedIn = edit.State.Auth.Tokens;
        _root = edit.State.Auth.Apis.ConsulRoot;
        var now = edit.State.Store.WallClockUnixMs;
        Remove([.. Tokens.Where(token => token.HasExpired(now))]);
        if (IsInUse(edit))
        {
            return;
        }

        SetPolicy(AclPolicy.Management.Id, AclPolicy.Management);
        Put(AclToken.Anonymous with { CreatedUnixMs = now }, []);
    }

    public IEnumerable<AclPolicy> Policies => _edit.All(CatalogKeys.Of(CatalogKeys.Policies), AclPolicy.Read);

    public IEnumerable<AclRole> Roles => _edit.All(CatalogKeys.Of(CatalogKeys.Roles), AclRole.Read);

    private IEnumerable<AclToken> Tokens => _edit.All(CatalogKeys.Of(CatalogKeys.Tokens), AclToken.Read);

    private ImmutableArray<AclRule> Defaults =>
        Policies.FirstOrDefault(policy => policy.Name == AclPolicy.DefaultName)?.Rules ?? [];

    /// <summary>Returns whether an ACL command has ever run.</summary>
    public static bool IsInUse(CatalogEdit edit) =>
        edit.Keys.Find(CatalogKeys.Of(CatalogKeys.Policies, AclPolicy.Management.Id)) is not null;

    public AclPolicy? Policy(string id) => _edit.Find(CatalogKeys.Of(CatalogKeys.Policies, id), AclPolicy.Read);

    public AclRole? Role(string id) => _edit.Find(CatalogKeys.Of(CatalogKeys.Roles, id), AclRole.Read);

    public AclToken? Token(string accessor) => _edit.Find(CatalogKeys.Of(CatalogKeys.Tokens, accessor), AclToken.Read);

    public bool HasRole(string name) => name == AuthState.Root || _roles.ContainsKey(name);

    /// <summary>Returns whether a new token's secret, user name or role name is already in use.</summary>
    public bool IsTaken(AclToken token) =>
        _users.ContainsKey(token.User)
        || HasRole(token.User)
        || !_edit.Keys.IsEmptyUnder(CatalogKeys.Of(CatalogKeys.Secrets, token.Digest));

    public bool TryBootstrap() => _edit.Write(CatalogKeys.Of(CatalogKeys.Bootstrap), _ => { });

    /// <summary>
    /// Writes a policy, or deletes it if null. Does not recreate users or roles that an operator has deleted.
    /// </summary>
    public void SetPolicy(string id, AclPolicy? policy)
    {
        var affectsAllTokens = policy?.Name == AclPolicy.DefaultName || Policy(id)?.Name == AclPolicy.DefaultName;
        if (policy is null)
        {
            _edit.Keys.Delete(CatalogKeys.Of(CatalogKeys.Policies, id));
        }
        else
        {
            _edit.Write(CatalogKeys.Of(CatalogKeys.Policies, id), policy.Write);
        }

        var defaults = Defaults;

        // Decode each role once, not once for each of its tokens.
        var roles = Roles.Where(role => role.Policies.Contains(id)).Select(role => role.Id).ToHashSet();
        bool IsAffected(AclToken token) =>
            affectsAllTokens || token.Policies.Contains(id) || token.RoleIds().Any(roles.Contains);
        foreach (var token in Tokens.Where(token => HasRole(token.User) && IsAffected(token)))
        {
            if (!_edit.TryContinue())
            {
                return;
            }

            WriteRole(token, defaults);
        }
    }

    /// <summary>Writes an ACL role, or deletes it if null, and updates the tokens that have it.</summary>
    public void SetRole(string id, AclRole? role)
    {
        var changesManagement = IsManagement(Role(id)) != IsManagement(role);
        if (role is null)
        {
            _edit.Keys.Delete(CatalogKeys.Of(CatalogKeys.Roles, id));
        }
        else
        {
            _edit.Write(CatalogKeys.Of(CatalogKeys.Roles, id), role.Write);
        }

        var defaults = Defaults;
        foreach (var token in Tokens.Where(token => token.RoleIds().Contains(id)))
        {
            if (!_edit.TryContinue())
            {
                return;
            }

            if (HasRole(token.User))
            {
                WriteRole(token, defaults);
            }

            if (changesManagement && _users.TryGetValue(token.User, out var user))
            {
                var isRoot = PoliciesOf(token).Contains(AclPolicy.Management.Id);
                var roles = isRoot ? user.Roles.Add(AuthState.Root) : user.Roles.Remove(AuthState.Root);
                _users = _users.SetItem(user.Name, user with { Roles = roles });
            }
        }

        static bool IsManagement(AclRole? role) => role?.Policies.Contains(AclPolicy.Management.Id) == true;
    }

    /// <summary>Writes the roles of all tokens for another key root.</summary>
    public void MoveRules(string root)
    {
        _root = root;
        var defaults = Defaults;
        foreach (var token in Tokens.Where(token => HasRole(token.User)).TakeWhile(_ => _edit.TryContinue()))
        {
            WriteRole(token, defaults);
        }
    }

    public void Put(AclToken token, ImmutableArray<string> roles)
    {
        _edit.Write(CatalogKeys.Of(CatalogKeys.Tokens, token.Accessor), token.Write);
        _edit.Keys.Put(CatalogKeys.Of(CatalogKeys.Secrets, token.Digest, token.Accessor), default);
        var all = AuthState.NoNames.Union(roles).Add(token.User);
        if (PoliciesOf(token).Contains(AclPolicy.Management.Id))
        {
            all = all.Add(AuthState.Root);
        }

        var user = _users.GetValueOrDefault(token.User)
            ?? new AuthUser(token.User, null, all) { AddedAt = _edit.State.Auth.Revision + 1 };
        _users = _users.SetItem(token.User, user with { Roles = all });
        WriteRole(token, Defaults);
    }

    /// <summary>Removes tokens with their users and roles, in one pass over the other users.</summary>
    public void Remove(params AclToken[] tokens)
    {
        if (tokens.Length == 0)
        {
            return;
        }

        foreach (var token in tokens)
        {
            _edit.Keys.Delete(CatalogKeys.Of(CatalogKeys.Tokens, token.Accessor));
            _edit.Keys.Delete(CatalogKeys.Of(CatalogKeys.Secrets, token.Digest, token.Accessor));
            _users = _users.Remove(token.User);
            _roles = _roles.Remove(token.User);
        }

        var names = tokens.Select(token => token.User).ToHashSet(StringComparer.Ordinal);
        _signedIn = _signedIn.RemoveForUsers(names);
        foreach (var user in _users.Values.Where(user => names.Overlaps(user.Roles)))
        {
            _users = _users.SetItem(
                user.Name,
                user with
                {
                    Roles = user.Roles.Except(user.Roles.Where(names.Contains)),
                }
            );
        }
    }

    /// <summary>Writes users and roles. The <see cref="CatalogEdit"/> writes the records.</summary>
    public void Commit()
    {
        _edit.Mark(CatalogTopic.Acl);
        _edit.State.Auth = _edit.State.Auth.Changed(_users, _roles, _signedIn);
    }

    private IEnumerable<AclRole> RolesOf(AclToken token) => token.RoleIds().Select(Role).OfType<AclRole>();

    private IEnumerable<string> PoliciesOf(AclToken token) =>
        token.Policies.Union(RolesOf(token).SelectMany(role => role.Policies));

    /// <summary>
    /// Merges all policies of a token into one role, because one policy may deny what another allows.
    /// </summary>
    private void WriteRole(AclToken token, ImmutableArray<AclRule> defaults)
    {
        var identities = token.Grants.Union(RolesOf(token).SelectMany(role => role.Identities));
        var rules = PoliciesOf(token)
            .SelectMany(id => Policy(id)?.Rules ?? [])
            .Concat(identities.SelectMany(identity => identity.Rules))
            .Select(UnderRoot)
            .ToList();
        defaults = [.. defaults.Select(UnderRoot)];

        // The size of the old role is credited, so the budget limits only the growth.
        var budget = _edit.State.Budget;
        var old = _roles.GetValueOrDefault(token.User)?.Permissions ?? [];
        budget.AllowChange(old.Sum(permission => RuleBytes + permission.Range.Start.Length));
        budget.ChargeBytes(rules.Concat(defaults).Sum(rule => RuleBytes + rule.Name.Length));
        var role = new AuthRole(token.User, AclRule.Permissions(rules, defaults));
        budget.Stage(AuthState.SizeOf(role) - AuthState.SizeOf(role with { Permissions = old }));
        _roles = _roles.SetItem(token.User, role);
    }

    private AclRule UnderRoot(AclRule rule) =>
        rule.Resource == AclResource.Key ? rule with { Name = _root + rule.Name } : rule;
}
