using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Options;
using PaxosStore.Kv;

namespace PaxosStore.Api.Common;

/// <summary>A view and its caller. Permissions and data come from the same revision.</summary>
internal readonly record struct CallerView(KvView View, Caller? Caller)
{
    /// <summary>The state's id of the caller's token; null when the state holds none.</summary>
    internal string? TokenId { get; init; }

    /// <summary>A view for the anonymous token. It has no caller until that token has been made.</summary>
    internal static CallerView Anonymous(KvView view) =>
        new(
            view,
            view.Auth.Enabled && view.Auth.Users.ContainsKey(AclToken.Anonymous.User)
                ? new Caller(AclToken.Anonymous.User, view.Auth.Revision)
                : null
        );

    /// <summary>Whether the caller may read <paramref name="range"/>, or why not.</summary>
    internal KvErrorCode Check(in KeyRange range) => View.Auth.Check(Caller, Access.Read, range);

    /// <summary>Goes on only if the caller may do all that <paramref name="op"/> does.</summary>
    /// <exception cref="KvException">Why not.</exception>
    internal void Demand(KvOp op) => GuardedStore.Demand(View.Check(Caller, op));
}

/// <summary>A new token, with the store's revision and term when it was issued.</summary>
internal readonly record struct GivenToken(string Token, long Revision, ulong Term);

/// <summary>
/// Checks credentials and makes a <see cref="Caller"/> of them. The state machine decides what that caller may do.
/// Simple tokens are part of the replicated state, so every member accepts them. A token that this member does not know
/// yet is looked up again in a fresh view.
/// </summary>
internal sealed class GuardedStore(
    IKvStore store,
    Passwords passwords,
    TokenTouches touches,
    IOptions<CommonOptions> options,
    TimeProvider time
)
{
    /// <summary>How often a request is tried while users or roles keep changing.</summary>
    internal const int MaxAttempts = 4;

    // Null when the state holds the tokens.
    private readonly JwtTokens? _jwt = JwtTokens.Parse(options.Value.AuthToken, time);

    /// <summary>
    /// Whether tokens are signed instead of held in the state. A signed token is valid at one revision of users and
    /// roles.
    /// </summary>
    internal bool SignsTokens => _jwt is not null;

    /// <summary>Returns the store for one client.</summary>
    /// <param name="show">Returns what the client shows. Called only while callers are checked.</param>
    /// <param name="isLong">Whether the call may outlast its token; see <see cref="CallerStore"/>.</param>
    /// <param name="connection">The features of the client's connection or request.</param>
    /// <param name="gone">Fires when the client is gone.</param>
    internal CallerStore For(
        Func<Credentials> show,
        bool isLong,
        IFeatureCollection? connection,
        CancellationToken gone
    ) => new(store, this, show, isLong, connection?.Get<ConnectionAccount>(), gone);

    /// <summary>
    /// Issues a token for a password. The state machine accepts a simple token only if users and roles have not changed
    /// since the password was checked. Otherwise the password is checked again.
    /// </summary>
    /// <exception cref="KvException">
    /// <see cref="KvErrorCode.AuthNotEnabled"/>, <see cref="KvErrorCode.AuthFailed"/>, or as for
    /// <see cref="IKvStore.ExecuteAsync"/>.
    /// </exception>
    internal async ValueTask<GivenToken> SignInAsync(Login login, CancellationToken cancellation)
    {
        for (var attempt = 1; ; attempt++)
        {
            var view = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
            if (!view.Auth.Enabled)
            {
                throw new KvException(KvErrorCode.AuthNotEnabled);
            }

            var (user, revision) = await ByPasswordAsync(view, login, cancellation);
            if (_jwt is not null)
            {
                return new GivenToken(_jwt.Create(user, revision), view.Revision, view.Term);
            }

            var token = Tokens.Draw(view.AppliedSlot);
            var ttl = Math.Max(1, (long)options.Value.AuthTokenTtl.TotalSeconds);
            try
            {
                var result = await store.ExecuteAsync(
                    new AuthenticateCommand(user, revision, Tokens.Id(token), ttl),
                    cancellation
                );
                return new GivenToken(token, result.Revision, result.Term);
            }
            catch (KvException e) when (e.Code == KvErrorCode.AuthOldRevision && attempt < MaxAttempts)
            {
                // Users or roles have changed in the meantime.
            }
        }
    }

    /// <summary>
    /// Finds the caller by the users and tokens of <paramref name="view"/>. A token that is unknown there is looked up
    /// in a newer view, unless this one is fresh.
    /// </summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.AuthFailed"/>: the credentials are invalid.</exception>
    internal async ValueTask<CallerView> IdentifyAsync(
        KvView view,
        Credentials shown,
        bool isFresh,
        CancellationToken cancellation
    )
    {
        if (shown.Secret is { } secret)
        {
            return await BySecretAsync(view, secret, isFresh, cancellation);
        }

        if (shown.Token is not { } token)
        {
            if (shown.Login is { } login)
            {
                return new CallerView(view, await ByPasswordAsync(view, login, cancellation));
            }

            return new CallerView(view, shown.CertifiedUser is { } name ? new Caller(name, view.Auth.Revision) : null);
        }

        if (_jwt is not null)
        {
            return new CallerView(view, await _jwt.ReadAsync(token) ?? throw new KvException(KvErrorCode.AuthFailed));
        }

        var id = Tokens.Id(token);
        if (ByToken(view, id) is { } caller)
        {
            return new CallerView(view, caller) { TokenId = id };
        }

        // Another member may have issued the token a moment ago.
        if (!isFresh)
        {
            view = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
        }

        if (!view.Auth.Enabled)
        {
            return new CallerView(view, null);
        }

        return new CallerView(view, ByToken(view, id) ?? throw new KvException(KvErrorCode.AuthFailed))
        {
            TokenId = id,
        };
    }

    /// <summary>
    /// Returns the caller of a token, null when the state does not know it, and keeps the token alive.
    /// </summary>
    internal Caller? ByToken(KvView view, string id)
    {
        var now = store.LogTimeEstimate;
        if (view.Auth.Token(id, now) is not { } token)
        {
            return null;
        }

        touches.Used(id, token, now);
        return new Caller(token.User, view.Auth.Revision);
    }

    /// <exception cref="KvException">The verdict is not <see cref="KvErrorCode.None"/>.</exception>
    internal static void Demand(KvErrorCode verdict)
    {
        if (verdict != KvErrorCode.None)
        {
            throw new KvException(verdict);
        }
    }

    private async ValueTask<CallerView> BySecretAsync(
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

        if (
            new CatalogView(view).TokenOf(Tokens.Id(secret))?.Record is { } token
            && !token.HasExpired(time.GetUtcNow().ToUnixTimeMilliseconds())
        )
        {
            return new CallerView(view, new Caller(token.User, view.Auth.Revision));
        }

        if (isFresh)
        {
            throw new KvException(KvErrorCode.AuthFailed);
        }

        return await BySecretAsync(
            await store.ReadAsync(ReadConsistency.Linearizable, cancellation),
            secret,
            isFresh: true,
            cancellation
        );
    }

    private async ValueTask<Caller> ByPasswordAsync(KvView view, Login login, CancellationToken cancellation)
    {
        var isRight =
            view.Auth.Users.TryGetValue(login.User, out var user)
            && user.PasswordHash is { } hash
            && await passwords.VerifyAsync(login.Password, hash, cancellation);
        return isRight ? new Caller(login.User, view.Auth.Revision) : throw new KvException(KvErrorCode.AuthFailed);
    }
}
