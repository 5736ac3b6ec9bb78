using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>
/// Limits a caller to what one permission allows, whatever its user may do and also while authentication is disabled.
/// It applies the checks that a user with only this permission would meet, so it has no rules of its own about keys.
/// </summary>
/// <remarks>The log does not carry it, so the caller's member must check each request.</remarks>
public sealed class Confinement(Permission permission)
{
    private static readonly Caller Holder = new("confined", AuthState.Initial.Revision);

    private readonly AuthState _auth = AuthState.Granting(Holder.User, permission);

    /// <summary>Returns whether the permission covers an operation.</summary>
    public bool Allows(KvView view, KvOp op) => op.Check(AuthorizerFor(view)) == KvErrorCode.None;

    /// <summary>Returns whether the permission covers a command.</summary>
    public bool Allows(KvView view, KvCommand command)
    {
        var holder = AuthorizerFor(view);

        // A renewal checks its leases only when it is applied. A lease may also hold keys outside of the permission,
        // such as the lock of a dead process, which the renewals would keep alive.
        return command is LeaseKeepAliveCommand renewal
            ? renewal.Ids.All(id => holder.CheckLease(id, Access.Write) == KvErrorCode.None)
            : command.Check(holder, view) == KvErrorCode.None;
    }

    private Authorizer AuthorizerFor(KvView view) => new(_auth, view.Leases, Holder);
}
