using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Api;

/// <summary>Specifies which callers may send a request while authentication is enabled.</summary>
internal enum AccessRule
{
    /// <summary>Requires the role <c>root</c>. This is the default rule.</summary>
    Root,

    /// <summary>
    /// Requires the role <c>root</c> for a request that affects only this member. The check needs no quorum if the
    /// local state shows that authentication is disabled.
    /// </summary>
    LocalRoot,

    /// <summary>Requires an authenticated user.</summary>
    User,

    /// <summary>Requires no credentials.</summary>
    Anyone,

    /// <summary>
    /// The required permissions depend on the request's content. The state machine authorizes commands when it applies
    /// them. The API authorizes reads against the view that serves them.
    /// </summary>
    ByContent,
}

/// <summary>
/// Accesses the store on behalf of one client, and authorizes each operation with the user's current permissions. A
/// short call is authenticated for every operation. A long-lived call (a stream, a connection or a lock request) can
/// outlive its token, so it is authenticated only once.
/// </summary>
internal sealed class CallerStore(
    IKvStore store,
    Authenticator authenticator,
    StartupGate gate,
    Func<Credentials> getCredentials,
    bool isLong,
    RequestAccount account,
    CancellationToken disconnected
)
{
    // The user of a long-lived call, or null before it signs in.
    private Caller? _user;

    // The credentials with which the call was last identified.
    private Credentials? _sent;

    // The ID of the token that the call signed in with, or null if it used no simple token.
    private string? _tokenId;

    // The credentials and the auth revision with which the call last became a guest. A wrong password is then not
    // hashed again for every operation.
    private (Credentials Credentials, long Revision)? _guest;

    // Set if the call renewed leases while authentication was disabled. The call may keep renewing leases after
    // authentication is enabled, so that the client does not lose its locks. New calls must authenticate.
    private bool _renewsWithoutAuth;

    // Set if the call has come through the routes of a web application.
    private WebCaller? _web;

    /// <summary>Gets or sets the client's API and address, and a name that it has outside the store's users.</summary>
    internal required Author Origin { get; set; }

    /// <summary>Gets or sets whether the call is an operator's command, and so shows no running client.</summary>
    internal bool IsOperatorCommand { get; set; }

    /// <summary>Gets or sets the barrier for the call's linearizable read, if its client has requested one.</summary>
    internal EarlyBarrier? Barrier { get; set; }

    /// <summary>Gets the caller of the last operation, or null if it was not authenticated.</summary>
    internal Caller? LastCaller { get; private set; }

    /// <summary>Gets the client, under the name of its user if it has signed in.</summary>
    internal Author Client => LastCaller?.Sign(Origin) ?? Origin;

    /// <summary>Gets whether the caller has passed the call's <see cref="AccessRule"/>.</summary>
    internal bool IsAdmitted { get; private set; }

    /// <summary>Gets the account that pays for the call's input, reads and replies.</summary>
    internal RequestAccount Account => account;

    internal RequestMonitor Monitor => authenticator.Monitor;

    /// <summary>Gets this member's latest state.</summary>
    internal KvView View => store.View;

    /// <summary>
    /// Signs in a long-lived call and enforces <paramref name="rule"/>. Content-based checks happen later.
    /// </summary>
    /// <exception cref="KvException">The caller may not send the request.</exception>
    internal async ValueTask AdmitAsync(AccessRule rule)
    {
        await gate.PassAsync(StartupGate.MaxHold, disconnected);
        if (isLong)
        {
            await TrySignInAsync();
        }

        var isOpen =
            rule is AccessRule.ByContent or AccessRule.Anyone
            || (rule == AccessRule.LocalRoot && !store.View.Auth.Enabled);
        if (!isOpen)
        {
            await EnforceAsync(rule);
        }

        IsAdmitted = true;
    }

    /// <summary>Names the caller, and applies a web application's limits to all commands and reads of keys.</summary>
    internal void Confine(WebCaller web)
    {
        _web = web;
        if (web.Name is { } name)
        {
            Origin = Author.OfWebCaller(name, Origin.Address);
            account.Clock.User = Origin.Sender;
        }
    }

    /// <summary>Returns whether the caller of the last operation has the permissions for another one.</summary>
    internal bool Allows(KvOp op) =>
        store.View.Check(LastCaller, op) == KvErrorCode.None && _web?.Keys?.Allows(store.View, op) != false;

    /// <summary>Returns whether the caller must obey the ACLs of znodes, although the store has no users.</summary>
    internal bool IsBoundByAcls(KvView view) => ZnodeGuard.Applies(view, getCredentials());

    /// <summary>Refuses a request that would get past the ACLs of znodes; see <see cref="ZnodeGuard"/>.</summary>
    /// <exception cref="KvException"><see cref="KvErrorCode.ZnodesProtected"/>.</exception>
    internal void DemandBypass(AclBypass bypass)
    {
        if (bypass != AclBypass.None)
        {
            authenticator.Znodes.Demand(store.View, bypass, getCredentials(), account.Connection.Remote);
        }
    }

    private async ValueTask EnforceAsync(AccessRule rule)
    {
        var (view, caller) = await ReadAsync(
            rule == AccessRule.User ? ReadConsistency.Serializable : ReadConsistency.Linearizable,
            disconnected
        );
        Authenticator.ThrowIfError(
            rule == AccessRule.User ? view.Auth.CheckUser(caller) : view.Auth.CheckAdmin(caller)
        );
    }

    /// <summary>Executes a command on behalf of the caller.</summary>
    /// <exception cref="KvException">
    /// <see cref="IKvStore.ExecuteAsync"/> failed, or the credentials are invalid.
    /// </exception>
    internal async ValueTask<KvResult> ExecuteAsync(KvCommand command, CancellationToken cancellation)
    {
        var result = await ExecuteWithoutLoadingAsync(command, cancellation);
        return result.NeedsLoading() ? await account.LoadAsync(result, cancellation) : result;
    }

    /// <summary>Like <see cref="ExecuteAsync"/>, but leaves the result's large values to a streamed reply.</summary>
    internal async ValueTask<KvResult> ExecuteWithoutLoadingAsync(KvCommand command, CancellationToken cancellation)
    {
        var renews = isLong && command is LeaseKeepAliveCommand;
        await gate.PassAsync(StartupGate.MaxHold, cancellation);

        if (isLong)
        {
            account.Clock.BeginMessage();
        }

        // Keep only the revision, not the view. A write can wait for seconds, and a view would keep compacted values in
        // memory for that long, outside of any memory limit.
        var before = store.View.Revision;
        for (var attempt = 1; ; attempt++)
        {
            var caller = renews && _renewsWithoutAuth ? Caller.Member : await AuthorizeAsync(command, cancellation);
            if (_web?.Keys?.Allows(store.View, command) == false)
            {
                throw new KvException(KvErrorCode.PermissionDenied);
            }

            await account.Clock.TakeTurnAsync(cancellation);
            var logged = ComparisonPlan.MayBeNeeded(store.View, command)
                ? await account.CompareAheadAsync(store, command, cancellation)
                : command;
            account.Outcome = WriteOutcome.Sent;
            KvResult result;
            try
            {
                result = await store.ExecuteAsync(logged with { Caller = caller, Origin = Origin }, cancellation);
            }
            catch (KvException e) when (attempt < Authenticator.MaxAttempts && IsOutdated(e.Code, caller))
            {
                // The command was rejected because its user changed after the credentials were checked.
                await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
                continue;
            }
            catch (Exception e)
            {
                RecordFailure(command, before, e);
                throw;
            }

            Monitor.Audit.RecordCommand(Origin, LastCaller, command, before, result);
            account.Charge(((long)result.RecordCount * MemoryFactors.RecordBytes) + result.CopyBytes, scannedBytes: 0);

            // A renewal without a caller succeeds only while authentication is disabled.
            if (renews && caller is null && _user is null)
            {
                _renewsWithoutAuth = true;
            }

            return result;
        }
    }

    /// <summary>
    /// Executes a cleanup command with the member's identity, because the caller may have lost its permissions.
    /// </summary>
    /// <inheritdoc cref="Undo.RunAsync" path="/remarks"/>
    internal Task UndoAsync(KvCommand command, TimeProvider time) =>
        Undo.RunAsync(store, command with { Caller = Caller.Member, Origin = Client }, time);

    /// <summary>Executes a command with the member's identity, for a client whose proof the API has checked.</summary>
    /// <exception cref="KvException"><see cref="IKvStore.ExecuteAsync"/> failed.</exception>
    internal async ValueTask<KvResult> ExecuteVerifiedAsync(KvCommand command, CancellationToken cancellation)
    {
        var before = store.View.Revision;
        account.Outcome = WriteOutcome.Sent;
        try
        {
            var result = await store.ExecuteAsync(
                command with
                {
                    Caller = Caller.Member,
                    Origin = Client,
                },
                cancellation
            );
            Monitor.Audit.RecordCommand(Origin, LastCaller, command, before, result);
            return result;
        }
        catch (Exception e)
        {
            RecordFailure(command, before, e);
            throw;
        }
    }

    /// <summary>Returns a view and the caller, authenticated against that view.</summary>
    /// <exception cref="KvException">
    /// <see cref="IKvStore.ReadAsync"/> failed, or the credentials are invalid.
    /// </exception>
    internal async ValueTask<CallerView> ReadAsync(ReadConsistency consistency, CancellationToken cancellation)
    {
        var seen = await ReadUnmeteredAsync(consistency, cancellation);
        return seen with { View = account.Meter(seen.View) };
    }

    /// <summary>Returns a linearizable view after authorizing <paramref name="op"/> against it.</summary>
    /// <exception cref="KvException">The read, the authentication or the authorization failed.</exception>
    internal async ValueTask<KvView> ReadAsync(KvOp op, CancellationToken cancellation)
    {
        var callerView = await ReadAsync(ReadConsistency.Linearizable, cancellation);
        Demand(callerView, op);
        return callerView.View;
    }

    /// <summary>
    /// Returns a view for a client's read of keys. A linearizable read fails while the CORRUPT alarm is active, because
    /// the members' states differ and the correct one is unknown. It also fails if suspended, because another store may
    /// have newer data.
    /// </summary>
    internal async ValueTask<KvView> ReadKeysAsync(KvOp op, bool serializable, CancellationToken cancellation)
    {
        var seen = await ReadUnmeteredAsync(GetConsistency(serializable), cancellation);
        DemandKeys(seen, op, serializable);
        return account.Meter(seen.View);
    }

    /// <summary>
    /// Like <see cref="ReadKeysAsync"/>, and selects the keys for a reply that is streamed. Only a sort by value loads
    /// values here. Use the view only for the reply's header, because nobody pays for its reads.
    /// </summary>
    internal async ValueTask<(KvView View, KeySelection Keys)> SelectKeysAsync(
        RangeOp op,
        bool serializable,
        CancellationToken cancellation
    )
    {
        var seen = await ReadUnmeteredAsync(GetConsistency(serializable), cancellation);
        DemandKeys(seen, op, serializable);
        var keys = op.SortsByValue()
            ? (KeySelection)await account.LoadAsync(account.Meter(seen.View).SelectUnsorted(op), cancellation)
            : seen.View.Select(op, account);
        return (seen.View, keys);
    }

    /// <summary>Records a refused password. It leaves out an unknown name, which may be a password.</summary>
    internal void RecordRefusedSignIn(string? user)
    {
        var known = user is not null && View.Auth.Users.ContainsKey(user) ? user : "";
        Monitor.Audit.RecordRefusal(Origin.As(known), "sign-in", key: default, "authentication failed");
        var reason = known.Length > 0 ? "its password is wrong" : "its user does not exist";
        Monitor.SignIns.RecordFailure(known, Origin.Address, SignInFailure.Password, reason);
    }

    /// <summary>Records that the client gets a backup, which holds all data and all secrets.</summary>
    internal void RecordBackup() =>
        Monitor.Audit.RecordAdministration(Client, "snapshot save", $"{View.Revision}", isCertain: true);

    /// <summary>Opens a watcher. Call <see cref="CheckReadAsync"/> before its events go to the client.</summary>
    internal IKvWatcher Watch(WatchSpec spec) => store.Watch(spec);

    /// <summary>
    /// Checks whether a long-lived call may read <paramref name="range"/>, using the auth state of an event batch.
    /// </summary>
    internal async ValueTask<KvErrorCode> CheckReadAsync(AuthState auth, KeyRange range)
    {
        if (!auth.Enabled)
        {
            return _web is { NeedsUsers: true } ? KvErrorCode.AuthNotEnabled : KvErrorCode.None;
        }

        // The call began while authentication was disabled, but it may carry valid credentials.
        if (_user is null)
        {
            await TrySignInAsync();
        }

        if (_user is not { } user)
        {
            return KvErrorCode.UserEmpty;
        }

        return auth.Refresh(user) is { } current
            ? auth.Check(current, Access.Read, range)
            : KvErrorCode.PermissionDenied;
    }

    private static ReadConsistency GetConsistency(bool serializable) =>
        serializable ? ReadConsistency.Serializable : ReadConsistency.Linearizable;

    private void Demand(CallerView seen, KvOp op)
    {
        seen.Demand(op);
        if (_web?.Keys?.Allows(seen.View, op) == false)
        {
            throw new KvException(KvErrorCode.PermissionDenied);
        }
    }

    private void DemandKeys(CallerView seen, KvOp op, bool serializable)
    {
        Demand(seen, op);
        if (seen.View.Cluster.IsSuspended && !serializable)
        {
            throw new KvException(KvErrorCode.Suspended);
        }

        if (!serializable && seen.View.Alarms.Count > 0 && seen.View.HasAlarm(AlarmKind.Corrupt))
        {
            throw new KvException(KvErrorCode.Corrupt);
        }
    }

    private async ValueTask<CallerView> ReadUnmeteredAsync(ReadConsistency consistency, CancellationToken cancellation)
    {
        await gate.PassAsync(StartupGate.MaxHold, cancellation);
        var isFresh = consistency == ReadConsistency.Linearizable;
        var view = await (
            isFresh && Barrier is { } early ? early.ReadAsync() : store.ReadAsync(consistency, cancellation)
        );
        var seen = await IdentifyAsync(view, isFresh, cancellation);

        // Wait for the caller's turn after the linearizable read, not before it. One confirmation by the leader
        // releases many reads at once, and fair scheduling needs their users, which are known only now. A stream waits
        // for memory later, before each of its reads.
        var turn = account.IsHandler
            ? account.WaitToReadAsync(cancellation)
            : account.Clock.TakeTurnAsync(cancellation);
        var waits = !turn.IsCompleted;
        await turn;
        if (waits)
        {
            // Take a new view. During the wait, garbage collection may have deleted values that the old one refers to.
            seen = await IdentifyAsync(store.View, isFresh, cancellation);
        }

        return seen;
    }

    /// <summary>
    /// Returns the caller of a command. A denied command must not reach the log, because a client without permissions
    /// could otherwise make every member write to its disk. The state machine checks the command again.
    /// </summary>
    private async ValueTask<Caller?> AuthorizeAsync(KvCommand command, CancellationToken cancellation)
    {
        DemandBypass(ZnodeGuard.Classify(command));
        var seen = await IdentifyAsync(store.View, isFresh: false, cancellation);
        if (!seen.View.Auth.Enabled || seen.View.Check(seen.Caller, command) == KvErrorCode.None)
        {
            return seen.Caller;
        }

        // This member may lag, and lack a permission that was granted a moment ago. Catch up before denying the
        // request.
        var latest = await store.ReadAsync(ReadConsistency.Linearizable, cancellation);
        if (
            latest.Auth.Revision != seen.View.Auth.Revision
            || latest.Auth.Apis != seen.View.Auth.Apis
            || !latest.Auth.Enabled
        )
        {
            seen = await IdentifyAsync(latest, isFresh: true, cancellation);
        }

        Authenticator.ThrowIfError(latest.Check(seen.Caller, command));
        return seen.Caller;
    }

    private void RecordFailure(KvCommand command, long before, Exception error)
    {
        if (error is OperationCanceledException or KvException { Outcome: KvOutcome.Unknown })
        {
            Monitor.Audit.RecordCommand(Origin, LastCaller, command, before, result: null);
        }

        // The ZooKeeper API reports a full store itself, because one of its commands holds many writes.
        var connection = account.Connection;
        switch ((error as KvException)?.Code)
        {
            case KvErrorCode.Overloaded:
                connection.Refusals.TableFull(connection.Remote, "waiting writes");
                break;
            case KvErrorCode.NoSpace or KvErrorCode.NoMemory when Origin.Source != ChangeSource.ZooKeeper:
                connection.Refusals.StoreFull(connection.Remote);
                break;
        }
    }

    private async ValueTask TrySignInAsync()
    {
        try
        {
            await IdentifyAsync(store.View, isFresh: false, disconnected);
        }
        catch (KvException)
        {
            // The first operation that needs a user retries the sign-in and reports the error.
        }
    }

    private ValueTask<CallerView> IdentifyAsync(KvView view, bool isFresh, CancellationToken cancellation)
    {
        if (view.Auth.Enabled)
        {
            return AuthenticateAsync(view, isFresh, cancellation);
        }

        if (_web is { NeedsUsers: true })
        {
            return DemandUsersAsync(isFresh, cancellation);
        }

        NameUnauthenticated(view);
        return new(new CallerView(view, null));
    }

    /// <summary>Refuses the caller, unless this member has only missed that authentication was enabled.</summary>
    private async ValueTask<CallerView> DemandUsersAsync(bool isFresh, CancellationToken cancellation) =>
        !isFresh && await store.ReadAsync(ReadConsistency.Linearizable, cancellation) is { Auth.Enabled: true } latest
            ? await AuthenticateAsync(latest, isFresh: true, cancellation)
            : throw new KvException(KvErrorCode.AuthNotEnabled);

    private async ValueTask<CallerView> AuthenticateAsync(KvView view, bool isFresh, CancellationToken cancellation)
    {
        if (_user is { } user && view.Auth.Refresh(user) is { } current)
        {
            if (_tokenId is { } tokenId)
            {
                authenticator.ByToken(view, tokenId);
            }

            LastCaller = current;
            RecordActivity(current.User, view.Auth);
            return new CallerView(view, current);
        }

        var credentials = getCredentials();
        var isOpen = view.Auth.IsOpen(credentials.Api);
        if (isOpen && _guest == (credentials, view.Auth.Revision))
        {
            NameUnauthenticated(view);
            return new CallerView(view, Caller.Guest(credentials.Api));
        }

        var callerView = isOpen
            ? await authenticator.IdentifyOnOpenApiAsync(view, credentials, account, cancellation)
            : await authenticator.IdentifyAsync(view, credentials, isFresh, account, cancellation);
        LastCaller = callerView.Caller;
        if (callerView.Caller is not { } found || callerView.View.Auth.CheckUser(found) != KvErrorCode.None)
        {
            return callerView;
        }

        _sent = credentials;
        if (found.GuestOf is null)
        {
            RecordActivity(found.User, callerView.View.Auth);
        }

        if (!found.IsAnonymous)
        {
            account.Clock.User = found.GetNameAt(Origin.Address);
            account.Connection.SignIn(account.Clock.User);
        }

        if (found.GuestOf is not null)
        {
            _guest = (credentials, view.Auth.Revision);
            NameUnauthenticated(view);

            // On an API that needs no credentials, a wrong password just makes the caller a guest. But the right
            // password of an administrator works, so record the failure, or it could be guessed here unnoticed.
            if (credentials.Login is { } login && view.Auth.Users.GetValueOrDefault(login.User) is { IsRoot: true })
            {
                RecordRefusedSignIn(login.User);
            }
        }
        else if (isLong)
        {
            _user = found;
            _tokenId = callerView.TokenId;
        }

        return callerView;
    }

    /// <summary>
    /// An open API checks no credentials, but they still tell people who made a change, and whether the client could go
    /// on after the API is closed.
    /// </summary>
    private void NameUnauthenticated(KvView view)
    {
        _sent = getCredentials();
        if (Origin.User.Length == 0 && _sent.GetName(view) is { } name)
        {
            Origin = Origin.As(name);
        }

        var claimed = _sent.Login?.User ?? (_web is null ? Origin.User : _sent.CertifiedUser ?? "");
        RecordSuccess(view.Auth.Users.TryGetValue(claimed, out var user) ? user.Name : "");
    }

    private void RecordActivity(string user, AuthState auth)
    {
        authenticator.Activity.Record(user, auth);
        RecordSuccess(user);
    }

    private void RecordSuccess(string user) =>
        Monitor.SignIns.RecordSuccess(
            new(user, Origin.Address, _sent!.Api),
            usesCertificate: _sent is { CertifiedUser: not null, Token: null, Login: null, Secret: null or "" },
            IsOperatorCommand ? null : account.Presence
        );

    private bool IsOutdated(KvErrorCode code, Caller? caller) =>
        code switch
        {
            // The user's password has changed. A retry cannot help a JWT, which stays tied to the old password, unless
            // the call is long-lived and has already signed in.
            KvErrorCode.AuthOldRevision => caller is not null
                && (!authenticator.SignsTokens || getCredentials().Token is null || _user is not null),

            // Authentication was enabled, or a guest's API was closed, after the caller was identified. Retry if
            // identifying the caller again can give another result.
            KvErrorCode.UserEmpty => caller is null or { GuestOf: not null }
                && (
                    getCredentials() is { IsNone: false } or { Api: not ClientApi.Etcd }
                    || _renewsWithoutAuth
                    || _user is not null
                ),
            _ => false,
        };
}
