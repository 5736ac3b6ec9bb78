using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Snapshot;

/// <summary>Restores users, roles and tokens from the records of a snapshot.</summary>
internal sealed class AuthBuilder
{
    private readonly bool _isEnabled;
    private readonly ApiSettings _apis;
    private readonly long _revision;
    private readonly ulong _users;
    private readonly ulong _roles;
    private readonly ulong _tokenCount;
    private readonly SortedDictionary<string, AuthUser> _byName = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, AuthRole> _rolesByName = new(StringComparer.Ordinal);
    private AuthTokens _tokens = AuthTokens.None;
    private (SnapshotTag Tag, string Name) _last;

    public AuthBuilder(ref ByteReader reader)
    {
        _isEnabled = reader.Flag();
        _revision = reader.Signed();
        _users = reader.Unsigned();
        _roles = reader.Unsigned();
        _tokenCount = reader.Unsigned();
        _apis = ApiSettings.Read(ref reader);
    }

    public long Bytes { get; private set; }

    /// <exception cref="FormatException">The record is damaged or out of order.</exception>
    public void Take(SnapshotTag tag, ref ByteReader reader)
    {
        string name;
        switch (tag)
        {
            case SnapshotTag.User:
                var user = AuthRecord.ReadUser(ref reader);
                _byName[name = user.Name] = user;
                Bytes += AuthState.SizeOf(user);
                break;
            case SnapshotTag.Role:
                var role = AuthRecord.ReadRole(ref reader);
                _rolesByName[name = role.Name] = role;
                Bytes += AuthState.SizeOf(role);
                break;
            default:
                (name, var token) = AuthRecord.ReadToken(ref reader);
                if (!_byName.ContainsKey(token.User))
                {
                    throw new FormatException("a token belongs to no user");
                }

                _tokens = _tokens.Set(name, token);
                break;
        }

        if (_last.Tag == tag && string.CompareOrdinal(_last.Name, name) >= 0)
        {
            throw new FormatException("users, roles or tokens are not in order");
        }

        _last = (tag, name);
    }

    /// <exception cref="FormatException">A record is missing.</exception>
    public AuthState Finish()
    {
        if ((ulong)_byName.Count != _users)
        {
            throw new FormatException($"{_byName.Count} of {_users} users were found");
        }

        if ((ulong)_rolesByName.Count != _roles)
        {
            throw new FormatException($"{_rolesByName.Count} of {_roles} roles were found");
        }

        if ((ulong)_tokens.Count != _tokenCount)
        {
            throw new FormatException($"{_tokens.Count} of {_tokenCount} tokens were found");
        }

        if (_revision < 1)
        {
            throw new FormatException("the revision of users and roles is not positive");
        }

        return AuthState.Restore(_isEnabled, _apis, _revision, _byName.Values, _rolesByName.Values, _tokens);
    }
}
