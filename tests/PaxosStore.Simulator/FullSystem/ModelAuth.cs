using System.Collections.Immutable;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Users, roles and permissions in the model. Immutable, so that the model can keep one for every slot.
/// </summary>
internal sealed record ModelAuth
{
    private const string Root = "root";

    public static readonly ModelAuth Initial = new();

    public bool Enabled { get; private init; }

    public long Revision { get; private init; } = 1;

    /// <summary>Gets the roles of each user.</summary>
    private ImmutableDictionary<string, ImmutableHashSet<string>> Users { get; init; } =
        ImmutableDictionary<string, ImmutableHashSet<string>>.Empty;

    private ImmutableHashSet<string> Passwords { get; init; } = [];

    /// <summary>Gets the revision before which the sign-ins of each user are outdated.</summary>
    private ImmutableDictionary<string, long> ValidFrom { get; init; } = ImmutableDictionary<string, long>.Empty;

    private ImmutableDictionary<string, long> AddedAt { get; init; } = ImmutableDictionary<string, long>.Empty;

    /// <summary>Gets the permissions of each role.</summary>
    private ImmutableDictionary<string, ImmutableList<Permission>> Roles { get; init; } =
        ImmutableDictionary<string, ImmutableList<Permission>>.Empty;

    // Checks.

    public KvErrorCode Knows(Caller? caller)
    {
        if (!Enabled || caller is { User: "" })
        {
            return KvErrorCode.None;
        }

        if (caller is not { } known)
        {
            return KvErrorCode.UserEmpty;
        }

        if (known.AuthRevision < ValidFrom.GetValueOrDefault(known.User, Revision))
        {
            return KvErrorCode.AuthOldRevision;
        }

        return Users.ContainsKey(known.User) ? KvErrorCode.None : KvErrorCode.PermissionDenied;
    }

    private bool IsAdmin(Caller? caller) =>
        !Enabled || caller!.Value.User.Length == 0 || Users[caller.Value.User].Contains(Root);

    private KvErrorCode CheckAdmin(Caller? caller)
    {
        var error = Knows(caller);
        if (error != KvErrorCode.None)
        {
            return error;
        }

        return IsAdmin(caller) ? KvErrorCode.None : KvErrorCode.PermissionDenied;
    }

    public KvErrorCode May(Caller? caller, Access access, KeyRange range)
    {
        var error = Knows(caller);
        if (error != KvErrorCode.None || IsAdmin(caller))
        {
            return error;
        }

        var allowed =
            (!access.HasFlag(Access.Read) || IsCovered(caller!.Value.User, Access.Read, range))
            && (!access.HasFlag(Access.Write) || IsCovered(caller!.Value.User, Access.Write, range));
        return allowed ? KvErrorCode.None : KvErrorCode.PermissionDenied;
    }

    /// <summary>Returns whether a user's permissions together cover a range without a gap.</summary>
    private bool IsCovered(string user, Access access, KeyRange range)
    {
        var (reached, end) = Interval(range);
        var permitted = Users[user]
            .SelectMany(r => Roles.GetValueOrDefault(r) ?? [])
            .Where(p => p.Access.HasFlag(access) && p.Range.Space == range.Space)
            .Select(p => Interval(p.Range))
            .ToList();
        while (end is null || string.CompareOrdinal(reached, end) < 0)
        {
            var at = permitted.FindIndex(p =>
                string.CompareOrdinal(p.Start, reached) <= 0
                && (p.End is null || string.CompareOrdinal(p.End, reached) > 0)
            );
            if (at < 0)
            {
                return false;
            }

            if (permitted[at].End is not { } next)
            {
                return true;
            }

            reached = next;
        }

        return true;
    }

    private static (string Start, string? End) Interval(KeyRange range)
    {
        var start = ReplyText.Text(range.Start);
        return range.End is not { } end ? (start, start + "\0") : (start, end.IsEmpty ? null : ReplyText.Text(end));
    }

    /// <summary>Returns whether a caller may execute an operation with all its branches.</summary>
    public KvErrorCode May(Caller? caller, KvOp op, Func<long, ModelLease?> findLease)
    {
        if (!Enabled)
        {
            return KvErrorCode.None;
        }

        switch (op)
        {
            case RangeOp range:
                return May(caller, Access.Read, range.Range);
            case PutOp put:
                var access = put.PreviousKv || put.IgnoreValue || put.IgnoreLease ? Access.ReadWrite : Access.Write;
                var error = May(caller, access, KeyRange.SingleKey(put.Key));
                return error != KvErrorCode.None || put.Lease == 0 ? error : MayLease(caller, put.Lease, findLease);
            case DeleteRangeOp delete:
                return May(caller, delete.PreviousKvs ? Access.ReadWrite : Access.Write, delete.Range);
            case TxnOp txn:
                var all = new[] { Knows(caller) }
                    .Concat(txn.Compare.Select(c => May(caller, Access.Read, c.Range)))
                    .Concat(txn.Success.Concat(txn.Failure).Select(inner => May(caller, inner, findLease)));
                return all.FirstOrDefault(e => e != KvErrorCode.None);
            default:
                throw new InvalidOperationException($"the model does not support {op.GetType().Name}");
        }
    }

    public KvErrorCode MayLease(Caller? caller, long lease, Func<long, ModelLease?> findLease)
    {
        var error = Knows(caller);
        if (error != KvErrorCode.None || IsAdmin(caller) || findLease(lease) is not { } found)
        {
            return error;
        }

        return found is { Keys.IsEmpty: true, Owner: not null } && found.Owner != OwnerOf(caller)
            ? KvErrorCode.PermissionDenied
            : found
                .Keys.Select(k => May(caller, Access.Write, ModelKeys.RangeOf(k)))
                .FirstOrDefault(e => e != KvErrorCode.None);
    }

    /// <summary>Tells a user from a deleted one of the same name. Returns null for a caller that is no user.</summary>
    public string? OwnerOf(Caller? caller) =>
        caller is { User: var name } && AddedAt.TryGetValue(name, out var revision) ? $"{name}@{revision}" : null;

    public KvErrorCode May(KvCommand command, Func<long, ModelLease?> findLease) =>
        !Enabled
            ? KvErrorCode.None
            : command switch
            {
                WriteCommand c => May(c.Caller, c.Op, findLease),
                ZnodeWriteCommand => Knows(command.Caller),
                LeaseRevokeCommand c => MayLease(c.Caller, c.Id, findLease),
                LeaseGrantCommand or LeaseKeepAliveCommand or SequenceCommand or ConsulTxnCommand => Knows(
                    command.Caller
                ),
                AuthenticateCommand => KvErrorCode.None,
                CatalogCommand or CatalogTxnCommand => Knows(command.Caller),
                _ => CheckAdmin(command.Caller),
            };

    // Changes.

    public (ModelAuth After, KvErrorCode Refusal) Change(AuthCommand command) =>
        command switch
        {
            AuthSwitchCommand c => Switch(c.Enable),
            UserAddCommand c => Users.ContainsKey(c.Name)
                ? No(KvErrorCode.UserExists)
                : Yes(
                    this with
                    {
                        Users = Users.Add(c.Name, []),
                        AddedAt = AddedAt.Add(c.Name, Revision + 1),
                        ValidFrom = ValidFrom.Add(c.Name, Revision + 1),
                        Passwords = c.PasswordHash is null ? Passwords : Passwords.Add(c.Name),
                    }
                ),
            UserDeleteCommand c when Enabled && c.Name == Root => No(KvErrorCode.InvalidAuthManagement),
            UserDeleteCommand c when !Users.ContainsKey(c.Name) => No(KvErrorCode.UserNotFound),
            UserDeleteCommand c => Yes(
                this with
                {
                    Users = Users.Remove(c.Name),
                    AddedAt = AddedAt.Remove(c.Name),
                    ValidFrom = ValidFrom.Remove(c.Name),
                    Passwords = Passwords.Remove(c.Name),
                }
            ),
            UserPasswordCommand c => Users.ContainsKey(c.Name)
                ? Yes(this with { ValidFrom = ValidFrom.SetItem(c.Name, Revision + 1) })
                : No(KvErrorCode.UserNotFound),
            UserRoleCommand c => ChangeUser(c),
            RoleAddCommand c => Roles.ContainsKey(c.Name)
                ? No(KvErrorCode.RoleExists)
                : Yes(this with { Roles = Roles.Add(c.Name, []) }),
            RoleDeleteCommand c => !Roles.ContainsKey(c.Name)
                ? No(KvErrorCode.RoleNotFound)
                : Yes(
                    this with
                    {
                        Roles = Roles.Remove(c.Name),
                        Users = Users.ToImmutableDictionary(u => u.Key, u => u.Value.Remove(c.Name)),
                    }
                ),
            RoleGrantCommand c => !Roles.TryGetValue(c.Role, out var had)
                ? No(KvErrorCode.RoleNotFound)
                : Yes(
                    this with
                    {
                        Roles = Roles.SetItem(
                            c.Role,
                            had.RemoveAll(p => Interval(p.Range) == Interval(c.Permission.Range)).Add(c.Permission)
                        ),
                    }
                ),
            RoleRevokeCommand c when !Roles.ContainsKey(c.Role) => No(KvErrorCode.RoleNotFound),
            RoleRevokeCommand c when !Roles[c.Role].Exists(p => Interval(p.Range) == Interval(c.Range)) => No(
                KvErrorCode.PermissionNotGranted
            ),
            RoleRevokeCommand c => Yes(
                this with
                {
                    Roles = Roles.SetItem(c.Role, Roles[c.Role].RemoveAll(p => Interval(p.Range) == Interval(c.Range))),
                }
            ),
            AuthenticateCommand when !Enabled => No(KvErrorCode.AuthNotEnabled),
            AuthenticateCommand c when !Passwords.Contains(c.User) => No(KvErrorCode.AuthFailed),
            AuthenticateCommand c when c.SeenRevision < ValidFrom[c.User] => No(KvErrorCode.AuthOldRevision),
            AuthenticateCommand => (this, KvErrorCode.None),
            _ => throw new InvalidOperationException($"the model does not support {command.GetType().Name}"),
        };

    private (ModelAuth, KvErrorCode) Switch(bool on)
    {
        if (on == Enabled)
        {
            return (this, KvErrorCode.None);
        }

        if (!on)
        {
            return Yes(
                this with
                {
                    Enabled = false,
                    ValidFrom = Users.ToImmutableDictionary(u => u.Key, _ => Revision + 1),
                }
            );
        }

        if (!Users.TryGetValue(Root, out var roles))
        {
            return No(KvErrorCode.RootUserNotExist);
        }

        return roles.Contains(Root)
            ? (this with { Enabled = true }, KvErrorCode.None)
            : No(KvErrorCode.RootRoleNotExist);
    }

    private (ModelAuth, KvErrorCode) ChangeUser(UserRoleCommand c)
    {
        if (!c.Grant && Enabled && c is { User: Root, Role: Root })
        {
            return No(KvErrorCode.InvalidAuthManagement);
        }

        if (!Users.TryGetValue(c.User, out var roles))
        {
            return No(KvErrorCode.UserNotFound);
        }

        if (c.Grant)
        {
            if (c.Role != Root && !Roles.ContainsKey(c.Role))
            {
                return No(KvErrorCode.RoleNotFound);
            }

            return roles.Contains(c.Role)
                ? (this, KvErrorCode.None)
                : Yes(this with { Users = Users.SetItem(c.User, roles.Add(c.Role)) });
        }

        return roles.Contains(c.Role)
            ? Yes(this with { Users = Users.SetItem(c.User, roles.Remove(c.Role)) })
            : No(KvErrorCode.RoleNotGranted);
    }

    private (ModelAuth, KvErrorCode) No(KvErrorCode code) => (this, code);

    private static (ModelAuth, KvErrorCode) Yes(ModelAuth changed) =>
        (changed with { Revision = changed.Revision + 1 }, KvErrorCode.None);
}
