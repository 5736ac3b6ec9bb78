using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using System.Text;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.AgentSupport;

/// <summary>Tells the version and size of a caller's <see cref="TokenRights"/> before a member copies them.</summary>
/// <remarks>
/// The version depends only on this caller's rights. If it were the revision of all users and roles, each new token
/// would make every agent fetch the rules of all its known tokens within the same two seconds.
/// </remarks>
internal sealed class StoredRights
{
    // Many tokens share the role of a policy, and each sync asks for the version of each token.
    private static readonly ConditionalWeakTable<AuthRole, Summary> Summaries = [];

    private readonly AuthRole[] _roles;
    private readonly TokenRights _withoutGrants;

    /// <param name="view">A state with authentication.</param>
    /// <param name="user">The name of an existing user.</param>
    /// <param name="token">The user's ACL token, or null if the caller has sent other credentials.</param>
    internal StoredRights(KvView view, string user, AclToken? token)
    {
        var account = view.Auth.Users[user];
        var expiry = token is { AuthMethod: "" } ? token.ExpiresUnixMs : 0;
        _roles = [.. account.Roles.Select(view.Auth.Roles.GetValueOrDefault).OfType<AuthRole>()];
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        hash.AppendData(Encoding.ASCII.GetBytes($"{account.IsRoot} {expiry};"));
        foreach (var summary in _roles.Select(role => Summaries.GetValue(role, Summarize)))
        {
            hash.AppendData(summary.Hash);
            CopyBytes += summary.CopyBytes;
        }

        var version = Convert.ToHexString(hash.GetHashAndReset(), 0, 16);
        _withoutGrants = new TokenRights(version, account.IsRoot, [], expiry, IsLasting: token is not null);
    }

    /// <inheritdoc cref="TokenRights.Version"/>
    internal string Version => _withoutGrants.Version;

    /// <summary>Gets the memory that the rights take in a reply.</summary>
    internal long CopyBytes { get; }

    /// <summary>Charges the rights, and returns them.</summary>
    /// <exception cref="KvException">The member has no memory for them.</exception>
    internal TokenRights Copy(IReadBudget budget)
    {
        budget.Charge(CopyBytes, scannedBytes: 0);
        var grants = _roles
            .SelectMany(role => role.Permissions.Where(IsForAgents))
            .Select(rule => new TokenGrant(rule.Access, rule.Range.Start.ToArray(), rule.Range.End?.ToArray()));
        return _withoutGrants with { Grants = [.. grants] };
    }

    private static Summary Summarize(AuthRole role)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        var bytes = 0L;
        foreach (var (access, range) in role.Permissions.Where(IsForAgents))
        {
            var end = range.End ?? default;
            hash.AppendData(Encoding.ASCII.GetBytes($"{access} {range.Start.Length} {range.End?.Length};"));
            hash.AppendData(range.Start.Span);
            hash.AppendData(end.Span);
            bytes += MemoryFactors.RecordBytes + (MemoryFactors.PerJsonEventByte * (range.Start.Length + end.Length));
        }

        return new Summary(hash.GetHashAndReset(), bytes);
    }

    private static bool IsForAgents(Permission permission) =>
        permission.Range is { Space: KeySpace.Catalog, Start.Span: [var resource, ..] }
        && (AclResource)resource is AclResource.Service or AclResource.Node or AclResource.Agent;

    private sealed record Summary(byte[] Hash, long CopyBytes);
}
