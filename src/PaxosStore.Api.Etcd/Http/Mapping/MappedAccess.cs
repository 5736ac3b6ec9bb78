using System.Security.Claims;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Http;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Api.Etcd.Http.Mapping;

/// <summary>
/// Decides who gets in through a mapping. The application admits the callers if the mapping names a prefix or a user,
/// and its routes have an authorization of their own. Otherwise each caller signs in as a user of the store.
/// </summary>
/// <remarks>
/// A fallback policy does not count, because it usually admits every customer, and its author did not think of these
/// routes. Nor does a caller's address: behind a proxy on the same host, everybody comes from loopback.
/// </remarks>
internal sealed class MappedAccess
{
    private const string Requirement = ".RequireAuthorization(\"POLICY\")";

    private readonly FacadeMapping _mapping;
    private readonly bool _isDecided;
    private readonly bool _isOverruled;

    internal MappedAccess(FacadeMapping mapping, EndpointMetadataCollection routes)
    {
        _mapping = mapping;
        var last = routes.LastOrDefault(item => item is IAuthorizeData or AuthorizationPolicy or IAllowAnonymous);
        _isDecided = last is not null;

        // ASP.NET Core skips the routes' own policy if a group around them allows anonymous callers.
        _isOverruled = last is not IAllowAnonymous && routes.GetMetadata<IAllowAnonymous>() is not null;
    }

    /// <summary>Gets whether the application admits the callers, so that they don't sign in to the store.</summary>
    internal bool IsByApplication => _isDecided && (_mapping.User ?? _mapping.KeyPrefix) is not null;

    /// <summary>Gets the user of the store as which the callers act while authentication is enabled, or null.</summary>
    internal string? LentUser => IsByApplication ? _mapping.User ?? _mapping.ApplicationUser : null;

    /// <summary>Returns why the routes serve nobody, and what to write. Returns null if they serve somebody.</summary>
    /// <param name="hasUsers">Whether authentication is enabled, or null for what is wrong in either case.</param>
    internal string? FindObstacle(bool? hasUsers)
    {
        var reason = (hasUsers, _mapping.User) switch
        {
            _ when _isOverruled => "AllowAnonymous on them or on their group turns off their RequireAuthorization. "
                + "Remove one of the two.",
            (_, { } user) when !_isDecided => $"nothing says who may act as the user \"{user}\". {Advise()}",
            (false, { } user) => $"the store's authentication is disabled, so nothing would restrict the user "
                + $"\"{user}\". Enable authentication, or name a keyPrefix instead of the user.",
            (false, null) when !IsByApplication => "the store's authentication is disabled, and they lack "
                + (_mapping.KeyPrefix is null ? "a keyPrefix" : "an authorization of their own")
                + $". {Advise()} Or enable authentication, so that callers sign in as users of the store.",
            (true, null) when IsByApplication && LentUser is null => "the store's authentication is enabled, and "
                + "the application has no user. Set the option User, or add user: \"NAME\" to MapPaxosStore.",
            _ => null,
        };
        return reason is null ? null : ServesNobody(reason);
    }

    /// <summary>Like <see cref="FindObstacle(bool?)"/>, and also finds that the lent user is missing.</summary>
    internal string? FindObstacle(AuthState auth) =>
        auth.Enabled && LentUser is { } user && !auth.Users.ContainsKey(user)
            ? ServesNobody($"the store has no user \"{user}\". Add that user, and grant it a role.")
            : FindObstacle(auth.Enabled);

    /// <summary>Returns the limits of a caller, and its name in the application.</summary>
    internal WebCaller Describe(ClaimsPrincipal principal)
    {
        // Without a name of its own, a visitor would appear in the history as the application's user, often root.
        var name = FindName(principal) ?? (_mapping.User is null ? "anonymous" : null);
        return new WebCaller(
            IsByApplication ? name : null,
            _mapping.Keys,
            !IsByApplication || _mapping.User is not null
        );
    }

    /// <summary>Tells a denied caller what the routes serve. Returns null if only its own roles limit it.</summary>
    /// <param name="user">The caller's user of the store, or null.</param>
    internal string? DescribeLimits(string? user) =>
        _mapping.Keys is null && !IsByApplication
            ? null
            : "These routes serve "
                + (_mapping.KeyPrefix is { Length: > 0 } prefix ? $"the keys that begin with \"{prefix}\"" : "keys")
                + (_mapping.IsReadOnly ? ", only for reading" : "")
                + (user is null ? "." : $", within the permissions of the store's user \"{user}\".");

    private static string? FindName(ClaimsPrincipal principal) =>
        principal
            .Identities.Where(identity => identity.IsAuthenticated)
            .SelectMany(identity =>
                (string?[])
                    [
                        identity.Name,
                        identity.FindFirst(ClaimTypes.NameIdentifier)?.Value,
                        identity.FindFirst("sub")?.Value,
                    ]
            )
            .FirstOrDefault(name => !string.IsNullOrEmpty(name));

    private string ServesNobody(string reason) =>
        $"The routes of MapPaxosStore(\"{_mapping.Path}\") serve nobody: {reason}";

    private string Advise()
    {
        var user = _mapping.User is { } name ? $", user: \"{name}\"" : "";
        var keys = _mapping is { User: not null, KeyPrefix: null }
            ? ""
            : $", keyPrefix: \"{_mapping.KeyPrefix ?? "PREFIX/"}\"";
        var readOnly = _mapping.IsReadOnly ? ", readOnly: true" : "";
        return $"Write MapPaxosStore(\"{_mapping.Path}\"{user}{keys}{readOnly}){Requirement}, or .AllowAnonymous() to "
            + "admit everybody. A fallback policy does not count.";
    }
}
