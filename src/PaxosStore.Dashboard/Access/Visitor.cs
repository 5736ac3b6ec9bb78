using System.Security.Claims;
using Microsoft.AspNetCore.Components.Authorization;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Kv;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Dashboard.Access;

/// <summary>
/// The caller behind one request or one open page. Every read and write authenticates the credentials again, so a
/// changed password or a deleted user takes effect at once. It is an identity because Blazor passes the connection's
/// user to the circuit.
/// </summary>
internal sealed class Visitor : ClaimsIdentity
{
    private readonly CallerStore _store;
    private readonly SignIn? _signIn;
    private readonly CancellationToken _disconnected;

    public Visitor(Authenticator authenticator, HttpContext http, SignIn? signIn, ZooKeeperOptions? zooKeeper)
    {
        var certificate = Credentials.GetCertificate(http);
        var certified = new Credentials(CertifiedUser: Credentials.GetUser(http.Features, certificate));
        _signIn = signIn;
        _disconnected = http.RequestAborted;
        _store = authenticator.For(
            ChangeSource.Dashboard,
            () => signIn is null ? certified : signIn.Credentials ?? new Credentials(),
            isLong: false,
            RequestAccount.Of(http),
            _disconnected
        );

        // A page asks for credentials when it needs them, so it is no client that enabling authentication locks out.
        _store.IsOperatorCommand = true;
        UsesToken = signIn?.Credentials?.Secret is not null;
        Znodes = new ZnodeIdentity(http.Connection.RemoteIpAddress, certificate, zooKeeper, UsesToken);
        if (signIn?.Credentials?.Login is { } login)
        {
            Znodes.Add(login);
        }
    }

    /// <summary>Gets the account of the request, which for an open page is its WebSocket.</summary>
    public RequestAccount Account => _store.Account;

    /// <summary>Gets the identities that znode ACLs are checked against.</summary>
    public ZnodeIdentity Znodes { get; }

    /// <summary>Gets whether the visitor has used the sign-in form, and can therefore sign out.</summary>
    public bool HasSignedIn => _signIn is not null;

    /// <summary>Gets whether the credentials are a Consul ACL token, which only the Consul API accepts.</summary>
    public bool UsesToken { get; }

    /// <summary>Gets or sets the <see cref="Trees.Drafts.OwnerOf">owner</see> of what is typed into the page.</summary>
    public string DraftOwner { get; set; } = "";

    /// <summary>Gets the addresses of this member's clients, from which the owners of leases get their names.</summary>
    public IEnumerable<string> ClientAddresses => _store.Monitor.SignIns.ListAddresses();

    /// <summary>Returns the visitor of a circuit. Blazor sets the state before it creates any component.</summary>
    public static Visitor Of(AuthenticationStateProvider provider) =>
        (Visitor)provider.GetAuthenticationStateAsync().Result.User.Identity!;

    /// <summary>Returns this member's latest state, or null if the credentials are missing or invalid.</summary>
    /// <exception cref="KvException">The store is unavailable.</exception>
    public async Task<CallerView?> TryIdentifyAsync(ReadConsistency consistency = ReadConsistency.Serializable)
    {
        try
        {
            var state = await _store.ReadAsync(consistency, _disconnected);
            Authenticator.ThrowIfError(state.View.Auth.CheckUser(state.Caller));
            Znodes.Scope = ZnodeScope.Of(state.View, state.Caller);
            return state;
        }
        catch (KvException e)
            when (e.Code is KvErrorCode.AuthFailed or KvErrorCode.UserEmpty or KvErrorCode.PermissionDenied)
        {
            _signIn?.End();
            return null;
        }
    }

    /// <summary>Returns a view and the authenticated caller. The reader must still check permissions.</summary>
    /// <exception cref="KvException">The credentials are invalid, or the store is unavailable.</exception>
    public async Task<CallerView> ReadAsync(ReadConsistency consistency = ReadConsistency.Serializable) =>
        await TryIdentifyAsync(consistency) ?? throw new KvException(KvErrorCode.AuthFailed);

    /// <summary>
    /// Builds a model from a view, and loads its large values if it is <see cref="ILoadable{T}"/>. The visitor's
    /// connection is charged until the model is disposed.
    /// </summary>
    /// <exception cref="KvException">The read fails, or the member has no memory for it.</exception>
    public Task<Charged<T>> LoadAsync<T>(CallerView state, Func<CallerView, T> select) =>
        BuildAsync(state, async (metered, account) =>
        {
            var model = select(metered);
            return model is ILoadable<T> selected ? await account.LoadAsync(selected, _disconnected) : model;
        });

    /// <summary>Like <see cref="LoadAsync"/>, for a model that exists only once its values are there.</summary>
    public Task<Charged<T?>> ComputeAsync<T>(CallerView state, Func<CallerView, ILoadable<T>?> select) =>
        BuildAsync<T?>(state, async (metered, account) =>
            select(metered) is { } selected ? await account.LoadAsync(selected, _disconnected) : default
        );

    /// <inheritdoc cref="CallerStore.ExecuteAsync"/>
    public async ValueTask<KvResult> ExecuteAsync(KvCommand command)
    {
        try
        {
            return await _store.ExecuteAsync(command, _disconnected);
        }
        catch (KvException e) when (e.Code == KvErrorCode.PermissionDenied)
        {
            var name = command switch
            {
                WriteCommand { Op: TxnOp { Success: [PutOp put] } } => put.Key,
                WriteCommand { Op: TxnOp { Success: [DeleteRangeOp delete] } } => delete.Range.Start,
                RevertCommand { Steps: [var first, ..] } => first.Name,
                _ => default,
            };
            _store.Monitor.RecordDenial(_store.Client, "write", name.Span);
            throw;
        }
    }

    /// <inheritdoc cref="CallerStore.RecordRefusedSignIn"/>
    public void RecordRefusedSignIn(string? user) => _store.RecordRefusedSignIn(user);

    private async Task<Charged<T>> BuildAsync<T>(CallerView state, Func<CallerView, RequestAccount, Task<T>> build)
    {
        var account = Account.Connection.OpenRequest();
        try
        {
            account.Memory.Subject = typeof(T);
            account.Clock.Operation = typeof(T).Name;
            using var read = await account.AdmitReadAsync(_disconnected);
            var model = await build(state with { View = account.Meter(state.View) }, account);
            account.Charge((model as IRendered)?.RenderedBytes ?? 0, 0);
            return new Charged<T>(model, account);
        }
        catch
        {
            account.Dispose();
            throw;
        }
    }
}
