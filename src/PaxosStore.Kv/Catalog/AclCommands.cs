using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Catalog;

/// <summary>
/// A command on tokens and policies. It changes their records, and in the same step the users and roles that they stand
/// for.
/// </summary>
public abstract record AclCommand : CatalogCommand
{
    internal sealed override bool IsAllowed(CatalogRights may) => may.Write(AclResource.Acl, "");

    internal sealed override KvResult Change(CatalogEdit edit)
    {
        if (!edit.State.Auth.Enabled)
        {
            return new RefusedResult(KvErrorCode.AuthNotEnabled);
        }

        var acl = new AclEdit(edit);
        var refusal = Change(acl);
        if (refusal == KvErrorCode.None)
        {
            acl.Commit();
        }

        return KvResult.Of(refusal);
    }

    internal abstract KvErrorCode Change(AclEdit acl);
}

/// <summary>Makes or replaces a policy.</summary>
public sealed record AclPolicyCommand(AclPolicy Policy, bool IsNew) : AclCommand
{
    internal const byte Tag = 35;

    /// <inheritdoc/>
    public override long AddedBytes() => base.AddedBytes() + Policy.Source.Length;

    internal static AclPolicyCommand Read(ref ByteReader reader) => new(AclPolicy.Read(ref reader), reader.Flag());

    internal override void Write(ByteWriter writer)
    {
        Policy.Write(writer.Byte(Tag));
        writer.Flag(IsNew);
    }

    internal override KvErrorCode Change(AclEdit acl)
    {
        if (Policy.Id == AclPolicy.Management.Id)
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (!IsNew && acl.Policy(Policy.Id) is null)
        {
            return KvErrorCode.RoleNotFound;
        }

        if (acl.Policies.Any(other => other.Id != Policy.Id && CatalogEdit.IsSame(other.Name, Policy.Name)))
        {
            return KvErrorCode.RoleExists;
        }

        acl.SetPolicy(Policy.Id, Policy);
        return KvErrorCode.None;
    }
}

/// <summary>How a token is written.</summary>
public enum AclTokenMode : byte
{
    /// <summary>Its accessor and its secret must be new.</summary>
    Create = 0,

    /// <summary>It must be there. Its secret and its times stay.</summary>
    Update = 1,

    /// <summary>As <see cref="Create"/>, once in the life of the store.</summary>
    Bootstrap = 2,
}

/// <summary>Makes or replaces a token.</summary>
/// <param name="Mode">Which of the two.</param>
/// <param name="Roles">Roles of the store that its user has beside its own.</param>
/// <param name="Token">The token.</param>
public sealed record AclTokenCommand(AclTokenMode Mode, ImmutableArray<string> Roles, AclToken Token) : AclCommand
{
    internal const byte Tag = 36;

    internal static AclTokenCommand Read(ref ByteReader reader) =>
        new(reader.Enum<AclTokenMode>(), reader.Texts(), AclToken.Read(ref reader));

    internal override void Write(ByteWriter writer) => Token.Write(writer.Byte(Tag).Byte((byte)Mode).Texts(Roles));

    internal override KvErrorCode Change(AclEdit acl)
    {
        if (!AuthName.FitsLimit(Token.User))
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        var known = acl.Token(Token.Accessor);
        if (Mode == AclTokenMode.Bootstrap && !acl.TryBootstrap())
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (Mode == AclTokenMode.Update && known is null)
        {
            return KvErrorCode.UserNotFound;
        }

        if (Mode != AclTokenMode.Update && (known is not null || acl.IsTaken(Token)))
        {
            return KvErrorCode.UserExists;
        }

        if (!Roles.All(acl.HasRole))
        {
            return KvErrorCode.RoleNotFound;
        }

        acl.Put(
            known is null ? Token : known with { Description = Token.Description, Policies = Token.Policies },
            Roles
        );
        return KvErrorCode.None;
    }
}

/// <summary>Deletes a token or a policy, if there is one.</summary>
public sealed record AclDeleteCommand(bool IsToken, string Id) : AclCommand
{
    internal const byte Tag = 37;

    /// <inheritdoc/>
    public override long AddedBytes() => 0;

    internal static AclDeleteCommand Read(ref ByteReader reader) => new(reader.Flag(), reader.Text());

    internal override void Write(ByteWriter writer) => writer.Byte(Tag).Flag(IsToken).Text(Id);

    internal override KvErrorCode Change(AclEdit acl)
    {
        if (Id == (IsToken ? AclToken.Anonymous.Accessor : AclPolicy.Management.Id))
        {
            return KvErrorCode.InvalidAuthManagement;
        }

        if (!IsToken)
        {
            acl.SetPolicy(Id, null);
        }
        else if (acl.Token(Id) is { } token)
        {
            acl.Remove(token);
        }

        return KvErrorCode.None;
    }
}
