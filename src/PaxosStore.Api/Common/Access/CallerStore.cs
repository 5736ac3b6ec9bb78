using PaxosStore.Kv;

namespace PaxosStore.Api.Common;

/// <summary>Who may send a request while callers are checked.</summary>
internal enum AccessRule
{
    /// <summary>Only the role <c>root</c>. Requests without a rule of their own get this one.</summary>
    Root,

    /// <summary>
    /// Only the role <c>root</c>. The request concerns this member alone, so it passes without a quorum while this
    /// member's state says that callers are not checked.
    /// </summary>
    RootHere,

    /// <summary>Every user.</summary>
    User,

    /// <summary>Everybody, with or without credentials.</summary>
    Everybody,

    /// <summary>
    /// The content decides: the state machine judges a command when it applies it, the API judges a read on the view
    /// that it reads from.
    /// </summary>
    ByContent,
}

/// <summary>
/// The store for one client. Each step is judged by what the client's user may do at that moment. A short call shows
/// its credentials at every step. A long call (a stream, a connection, a wait for a lock) may outlast its token, so it
/// signs in once.
/// </summary>
internal sealed class CallerStore(
    IKvStore store,
    GuardedStore guarded,
    Func<Credentials> show,
    bool isLong,
    ConnectionAccount? connection,
    CancellationToken gone
)
{
    // The user of a long call, as of its sign-in; null until then.
    private Caller? _user;

    // The state's id of the token that the call signed in with; null when the state holds none.
    private string? _tokenId;

    // The call has renewed leases while callers were not checked, and may go on after the operator switches checking
    // on: otherwise its client would lose its locks. New calls need a user.
    private bool _renewsUnchecked;

    /// <summary>This member's newest state.</summary>
    internal KvView View => store.View;

    /// <summary>Signs a long call in, and checks <paramref name="rule"/> unless the content decides.</summary>
    /// <exception cref="KvException">The caller may not send the request.</exception>
    internal async ValueTask AdmitAsync(AccessRule rule)
    {
        // A member that has just started holds the request until it has its state.
        await store.ReadAsync(ReadConsistency.Serializable, gone);
        if (isLong)
        {
            await TrySignInAsync();
        }

        if (
            rule is AccessRule.ByContent or AccessRule.Everybody
            || (rule == AccessRule.RootHere && !store.View.Auth.Enabled)
        )
        {
            return;
        }

        var (view, caller) = await ReadAsync(
            rule == AccessRule.User ? ReadConsistency.Serializable : ReadConsistency.Linearizable,
            gone
        );
        GuardedStore.Demand(rule == AccessRule.User ? view.Auth.CheckUser(caller) : view.Auth.CheckAdmin(caller));
    }

    /// <summary>Executes a command on behalf of the caller.</summary>
    /// <exception cref="KvException">
    /// As for <see cref="IKvStore.ExecuteAsync"/>, or the credentials are invalid.
    /// </exception>
    internal async ValueTask<KvResult> ExecuteAsync(KvCommand command, CancellationToken cancellation)
    {
        var renews = isLong && command is LeaseKeepAliveCommand;
        var view = await store.ReadAsync(ReadConsistency.Serializable, cancellation);
        for (var attempt = 1; ; attempt++)
        {
            var caller =
                renews && _renewsUnchecked
                    ? view.Auth.ThisNode
                    : (await IdentifyAsync(view, isFresh: false, cancellation)).Caller;
            try
            {
                var result = await store.ExecuteAsync(
                    caller is null ? command : command with { Caller = caller },
                    cancellation
                );

                // A renewal without a caller succeeds only while callers are not checked.
                if (renews && caller is null && _user is null)
                {
                    _renewsUnchecked = true;
                }

                return result;
            }
            catch (KvException e) when (attempt < GuardedStore.MaxAttempts && IsOutdated(e.Code, caller))
            {
                // The command did not happen: users or roles have changed since the credentials were checked.
                view = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
            }
        }
    }

    /// <summary>
    /// Undoes what this call has done. The command runs as the node's own, because the caller may have lost its
    /// permissions.
    /// </summary>
    internal ValueTask<KvResult> UndoAsync(KvCommand command) =>
        store.ExecuteAsync(command with { Caller = Caller.Node }, CancellationToken.None);

    /// <summary>Returns a view to read from, with the caller as that view knows it.</summary>
    /// <exception cref="KvException">
    /// As for <see cref="IKvStore.ReadAsync"/>, or the credentials are invalid.
    /// </exception>
    internal async ValueTask<CallerView> ReadAsync(ReadConsistency consistency, CancellationToken cancellation)
    {
        var view = await store.ReadAsync(consistency, cancellation);
        return await IdentifyAsync(view, isFresh: consistency == ReadConsistency.Linearizable, cancellation);
    }

    /// <summary>Returns a linearizable view in which the caller may do <paramref name="op"/>.</summary>
    /// <exception cref="KvException">As above, or the caller may not do it.</exception>
    internal async ValueTask<KvView> ReadAsync(KvOp op, CancellationToken cancellation)
    {
        var seen = await ReadAsync(ReadConsistency.Linearizable, cancellation);
        seen.Demand(op);
        return seen.View;
    }

    /// <summary>Opens a watcher. Call <see cref="CheckReadAsync"/> before its events go to the client.</summary>
    internal IKvWatcher Watch(WatchSpec spec) => store.Watch(spec);

    /// <summary>
    /// Checks whether a long call may read <paramref name="range"/>, by the users and roles that came with the events.
    /// </summary>
    internal async ValueTask<KvErrorCode> CheckReadAsync(AuthState auth, KeyRange range)
    {
        if (!auth.Enabled)
        {
            return KvErrorCode.None;
        }

        // The call began while callers were not checked. Its credentials may still name a user.
        if (_user is null)
        {
            await TrySignInAsync();
        }

        if (_user is not { } user)
        {
            return KvErrorCode.UserEmpty;
        }

        return auth.Newest(user) is { } now ? auth.Check(now, Access.Read, range) : KvErrorCode.PermissionDenied;
    }

    private async ValueTask TrySignInAsync()
    {
        try
        {
            await IdentifyAsync(store.View, isFresh: false, gone);
        }
        catch (KvException)
        {
            // The first step that needs a user signs in again and reports the error.
        }
    }

    private async ValueTask<CallerView> IdentifyAsync(KvView view, bool isFresh, CancellationToken cancellation)
    {
        if (!view.Auth.Enabled)
        {
            return new CallerView(view, null);
        }

        if (_user is { } user && view.Auth.Newest(user) is { } now)
        {
            if (_tokenId is { } used)
            {
                guarded.ByToken(view, used);
            }

            return new CallerView(view, now);
        }

        var seen = await guarded.IdentifyAsync(view, show(), isFresh, cancellation);
        if (seen.Caller is not { } found || seen.View.Auth.CheckUser(found) != KvErrorCode.None)
        {
            return seen;
        }

        if (found.User != AclToken.Anonymous.User)
        {
            connection?.Release();
        }

        if (isLong)
        {
            _user = found;
            _tokenId = seen.TokenId;
        }

        return seen;
    }

    private bool IsOutdated(KvErrorCode code, Caller? caller) =>
        code switch
        {
            // A signed token is valid at one revision of users and roles. Only a long call that has signed in may go on
            // after a change.
            KvErrorCode.AuthOldRevision => caller is not null
                && (!guarded.SignsTokens || show().Token is null || _user is not null),
            KvErrorCode.UserEmpty => caller is null && (!show().IsNone || _renewsUnchecked || _user is not null),
            _ => false,
        };
}
