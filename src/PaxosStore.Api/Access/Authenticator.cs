using Microsoft.Extensions.Options;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;

namespace PaxosStore.Api;

/// <summary>A view and its caller. Permissions and data come from the same revision.</summary>
internal readonly record struct CallerView(KvView View, Caller? Caller)
{
    /// <summary>Gets the ID of the caller's simple token, or null if the caller used other credentials.</summary>
    internal string? TokenId { get; init; }

    /// <summary>Gets whether the API is open, so that it enforces no permissions on its own data.</summary>
    internal bool IsUnrestricted => !View.Auth.Enabled || Caller is { GuestOf: not null };

    /// <summary>Creates a view for the anonymous token. The caller is null if that token does not exist.</summary>
    internal static CallerView Anonymous(KvView view) =>
        new(
            view,
            view.Auth.Enabled && view.Auth.Users.ContainsKey(AuthState.Anonymous)
                ? TokenSecrets.GetCaller(view, AuthState.Anonymous)
                : null
        );

    /// <summary>Checks whether the caller may read <paramref name="range"/>, and returns the error code.</summary>
    internal KvErrorCode Check(in KeyRange range) => View.Auth.Check(Caller, Access.Read, range);

    /// <summary>Throws unless the caller has all permissions that <paramref name="op"/> requires.</summary>
    /// <exception cref="KvException">The caller is not authorized.</exception>
    internal void Demand(KvOp op) => Authenticator.ThrowIfError(View.Check(Caller, op));
}

/// <summary>A new token, with the store's revision and term when it was issued.</summary>
internal readonly record struct IssuedToken(string Token, long Revision, ulong Term);

/// <summary>
/// Authenticates credentials and returns a <see cref="Caller"/>, which the state machine then authorizes. Simple tokens
/// are part of the replicated state, so every member accepts them. An unknown token is looked up again after a
/// linearizable read.
/// </summary>
internal sealed class Authenticator(
    IKvStore store,
    Passwords passwords,
    TokenRenewer renewer,
    StartupGate gate,
    RequestMonitor monitor,
    UserActivity activity,
    ZnodeGuard znodes,
    IOptions<CommonOptions> options,
    TimeProvider time
)
{
    /// <summary>The maximum number of attempts for a request that races with changes to its user.</summary>
    internal const int MaxAttempts = 100;

    // Null if simple tokens are used.
    private readonly JwtTokens? _jwt = JwtTokens.Parse(options.Value.AuthToken, time);

    /// <summary>Gets whether tokens are signed instead of stored.</summary>
    internal bool SignsTokens => _jwt is not null;

    internal RequestMonitor Monitor => monitor;

    internal UserActivity Activity => activity;

    internal ZnodeGuard Znodes => znodes;

    /// <summary>Returns the store for one client.</summary>
    /// <param name="source">The API that the client uses.</param>
    /// <param name="getCredentials">Returns the client's credentials.</param>
    /// <param name="isLong">Whether the call can outlive its token; see <see cref="CallerStore"/>.</param>
    /// <param name="account">The account of the client's request or stream.</param>
    /// <param name="disconnected">Cancelled when the client disconnects.</param>
    internal CallerStore For(
        ChangeSource source,
        Func<Credentials> getCredentials,
        bool isLong,
        RequestAccount account,
        CancellationToken disconnected
    )
    {
        return new CallerStore(store, this, gate, getCredentials, isLong, account, disconnected)
        {
            Origin = new Author(source, address: account.Connection.RemoteAddress),
        };
    }

    /// <summary>
    /// Issues a token for a password. The state machine accepts a simple token only if the password has not changed
    /// since it was checked. Otherwise it is checked again.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.AuthNotEnabled"/>, <see cref="KvErrorCode.AuthFailed"/>, or any error of
    /// <see cref="IKvStore.ExecuteAsync"/>.
    /// </exception>
    internal async ValueTask<IssuedToken> SignInAsync(
        Login login,
        RequestAccount account,
        CancellationToken cancellation
    )
    {
        for (var attempt = 1; ; attempt++)
        {
            var view = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
            if (!view.Auth.Enabled)
            {
                throw new KvException(KvErrorCode.AuthNotEnabled);
            }

            var (user, revision) = await IdentifyByPasswordAsync(view, login, account, cancellation);
            if (_jwt is not null)
            {
                var signed = _jwt.Create(user, revision, await GetIncarnationAsync(view, cancellation));
                return new IssuedToken(signed, view.Revision, view.Term);
            }

            var token = Tokens.Generate(view.AppliedSlot);
            var ttl = Math.Max(1, (long)options.Value.AuthTokenTtl.TotalSeconds);
            try
            {
                var result = await store.ExecuteAsync(
                    new AuthenticateCommand(user, revision, Tokens.Id(token), ttl),
                    cancellation
                );
                return new IssuedToken(token, result.Revision, result.Term);
            }
            catch (KvException e) when (e.Code == KvErrorCode.AuthOldRevision && attempt < MaxAttempts)
            {
                // The password changed concurrently. Retry.
            }
        }
    }

    /// <summary>
    /// Authenticates the caller against <paramref name="view"/>. If the token is unknown and the view may be stale,
    /// retries after a linearizable read.
    /// </summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.AuthFailed"/>: the credentials are invalid.</exception>
    internal async ValueTask<CallerView> IdentifyAsync(
        KvView view,
        Credentials credentials,
        bool isFresh,
        RequestAccount account,
        CancellationToken cancellation
    )
    {
        if (credentials.Secret is { } secret)
        {
            var seen = await IdentifyBySecretAsync(view, secret, isFresh, cancellation);
            return credentials.IsDefault && seen.Caller is { } shared
                ? seen with
                {
                    Caller = shared with { Kind = CallerKind.DefaultToken },
                }
                : seen;
        }

        if (credentials.Token is not { } token)
        {
            if (credentials.Login is { } login)
            {
                return new CallerView(view, await IdentifyByPasswordAsync(view, login, account, cancellation));
            }

            var kind = credentials.IsDefault ? CallerKind.DefaultToken : CallerKind.User;
            return new CallerView(
                view,
                credentials.CertifiedUser is { } name ? new Caller(name, view.Auth.Revision) { Kind = kind } : null
            );
        }

        // Try the token as a Consul secret even if it is no UUID. Consul accepts any text as the secret of a token in
        // its configuration, and a migration keeps that secret.
        if (credentials.Api == ClientApi.Consul && token.Length > 0 && BySecret(view, token) is { } moved)
        {
            return new CallerView(view, moved);
        }

        if (_jwt is not null)
        {
            // A JWT names the store's incarnation, an ID that the store's first command sets. If this member has not
            // applied that command yet, it would reject a valid token from another member, so catch up first.
            if (!isFresh && view.Cluster.Incarnation == 0)
            {
                view = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
            }

            var signed = await _jwt.ReadAsync(token, view.Cluster);
            return new CallerView(view, signed ?? FallBack(view, credentials));
        }

        var id = Tokens.Id(token);
        if (ByToken(view, id) is { } caller)
        {
            return new CallerView(view, caller) { TokenId = id };
        }

        // Another member may have issued the token a moment ago, so catch up before rejecting it.
        if (!isFresh)
        {
            view = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
        }

        if (!view.Auth.Enabled)
        {
            return new CallerView(view, null);
        }

        return new CallerView(view, ByToken(view, id) ?? FallBack(view, credentials)) { TokenId = id };
    }

    /// <summary>
    /// Identifies the caller of an open API. Its clients may send credentials that were meant for another server, so
    /// only those of an administrator count, and no error depends on them.
    /// </summary>
    internal async ValueTask<CallerView> IdentifyOnOpenApiAsync(
        KvView view,
        Credentials credentials,
        RequestAccount account,
        CancellationToken cancellation
    )
    {
        var guest = new CallerView(view, Caller.Guest(credentials.Api));
        if (credentials.Login is { } login && view.Auth.Users.GetValueOrDefault(login.User) is not { IsRoot: true })
        {
            return guest;
        }

        try
        {
            var found = await IdentifyAsync(view, credentials, isFresh: true, account, cancellation);

            // A management token counts too, although it is confined to Consul's data.
            var isValid = view.Auth.CheckUser(found.Caller) == KvErrorCode.None;
            return isValid && view.Auth.Users[found.Caller!.Value.User].IsRoot ? found : guest;
        }
        catch (KvException e) when (e.Code == KvErrorCode.AuthFailed)
        {
            return guest;
        }
    }

    /// <summary>Returns the caller for a token and keeps the token alive. Returns null for an unknown token.</summary>
    internal Caller? ByToken(KvView view, string id)
    {
        var now = store.LogTimeEstimate;
        if (view.Auth.Token(id, now) is not { } token)
        {
            return null;
        }

        renewer.RecordUse(id, token, now);
        return new Caller(token.User, view.Auth.Revision);
    }

    /// <exception cref="KvException">The error code is not <see cref="KvErrorCode.None"/>.</exception>
    internal static void ThrowIfError(KvErrorCode error)
    {
        if (error != KvErrorCode.None)
        {
            throw new KvException(error);
        }
    }

    /// <summary>Returns the caller whose token is invalid. It gains nothing that it lacks without the token.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.AuthFailed"/>.</exception>
    private static Caller FallBack(KvView view, Credentials credentials) =>
        credentials is { FallsBackToCertificate: true, CertifiedUser: { } name } && view.Auth.Users.ContainsKey(name)
            ? new Caller(name, view.Auth.Revision)
            : throw new KvException(KvErrorCode.AuthFailed);

    /// <summary>Returns the incarnation. A restored store has none until it applies a command.</summary>
    private async ValueTask<ulong> GetIncarnationAsync(KvView view, CancellationToken cancellation)
    {
        if (view.Cluster.Incarnation == 0)
        {
            await store.ExecuteAsync(new TouchTokensCommand([]) { Caller = Caller.Member }, cancellation);
        }

        return store.View.Cluster.Incarnation;
    }

    private Caller? BySecret(KvView view, string secret) =>
        TokenSecrets.Identify(view, secret, time.GetUtcNow().ToUnixTimeMilliseconds(), store.LogTimeEstimate);

    private async ValueTask<CallerView> IdentifyBySecretAsync(
        KvView view,
        string secret,
        bool isFresh,
        CancellationToken cancellation
    )
    {
        if (secret.Length == 0 || !view.Auth.Enabled)
        {
            return CallerView.Anonymous(view);
        }

        if (BySecret(view, secret) is { } caller)
        {
            return new CallerView(view, caller);
        }

        if (isFresh)
        {
            throw new KvException(KvErrorCode.AuthFailed);
        }

        return await IdentifyBySecretAsync(
            await store.ReadAsync(ReadConsistency.Linearizable, cancellation),
            secret,
            isFresh: true,
            cancellation
        );
    }

    private async ValueTask<Caller> IdentifyByPasswordAsync(
        KvView view,
        Login login,
        RequestAccount account,
        CancellationToken cancellation
    )
    {
        var isValid =
            view.Auth.Users.TryGetValue(login.User, out var user)
            && user.PasswordHash is { } hash
            && await passwords.VerifyAsync(login.Password, hash, account, cancellation);
        return isValid ? new Caller(login.User, view.Auth.Revision) : throw new KvException(KvErrorCode.AuthFailed);
    }
}
