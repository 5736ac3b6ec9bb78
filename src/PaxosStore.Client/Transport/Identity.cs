using Etcdserverpb;
using Grpc.Core;
using Paxosstorepb;

namespace PaxosStore.Client.Transport;

/// <summary>Caches the client's authentication token and client ID, which are valid on all members.</summary>
internal sealed class Identity
{
    private readonly string? _user;
    private readonly Func<CancellationToken, ValueTask<string>> _getPassword;
    private readonly SharedValue<string> _token = new();
    private readonly SharedValue<Registration> _registration = new();
    private volatile bool _isEtcd;
    private volatile AuthenticateRequest? _lastLogin;
    private volatile string? _lastToken;

    internal Identity(PaxosStoreClientOptions options)
    {
        var password = options.Password ?? "";
        if (string.IsNullOrEmpty(options.User) == (password.Length > 0 || options.PasswordProvider is not null))
        {
            throw new ArgumentException("Set both User and Password (or PasswordProvider), or neither.");
        }

        _user = options.User;
        _getPassword = options.PasswordProvider ?? (_ => ValueTask.FromResult(password));
    }

    internal bool HasPassword => !string.IsNullOrEmpty(_user);

    /// <summary>Whether the server has turned out to lack PaxosStore's additions to the API.</summary>
    internal bool IsEtcd => _isEtcd;

    /// <summary>Whether the server has given the client an ID, and so is known to be PaxosStore.</summary>
    internal bool IsRegistered => _registration.Cached is not null;

    /// <summary>Whether the last attempt to sign in found authentication disabled.</summary>
    internal bool IsIgnored { get; private set; }

    /// <summary>The request that last signed in, and so needs no call of the password provider.</summary>
    internal AuthenticateRequest? LastLogin => _lastLogin;

    /// <summary>The token of that request, which may have expired.</summary>
    internal string? LastToken => _lastToken;

    /// <summary>
    /// Gets the token. Returns null if no user is configured, or an empty string if authentication is disabled.
    /// </summary>
    internal ValueTask<string?> GetTokenAsync(Endpoint member, CallOptions options) =>
        !HasPassword ? default
        : _token.Cached is { } token ? new(token)
        : FetchTokenAsync(member, options);

    /// <summary>Gets the client's registration, or null if the store cannot deduplicate writes.</summary>
    internal ValueTask<Registration?> GetRegistrationAsync(Endpoint member, CallOptions options) =>
        _isEtcd ? default
        : _registration.Cached is { } registration ? new(registration)
        : FetchRegistrationAsync(member, options);

    internal void Invalidate(string? token) => _token.Invalidate(token);

    internal void Invalidate(Registration? registration) => _registration.Invalidate(registration);

    private ValueTask<string?> FetchTokenAsync(Endpoint member, CallOptions options) =>
        _token.GetAsync(() => SignInAsync(member, options), options.CancellationToken);

    private ValueTask<Registration?> FetchRegistrationAsync(Endpoint member, CallOptions options) =>
        _registration.GetAsync(() => RegisterAsync(member, options), options.CancellationToken);

    private async Task<string?> SignInAsync(Endpoint member, CallOptions options)
    {
        var password = await GetPasswordAsync(options.CancellationToken).ConfigureAwait(false);
        try
        {
            var login = new AuthenticateRequest { Name = _user, Password = password };
            var reply = await member.Auth.AuthenticateAsync(login, options).ConfigureAwait(false);
            IsIgnored = false;
            _lastLogin = login;
            _lastToken = reply.Token;
            return reply.Token;
        }
        catch (RpcException e) when (e.Status.Detail == "etcdserver: authentication is not enabled")
        {
            IsIgnored = true;
            return "";
        }
    }

    private async Task<string> GetPasswordAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await _getPassword(cancellationToken).AsTask().WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            // Throw an RpcException, so that the retry loop treats this as a failed attempt. Any other exception would
            // bypass the loop, and the caller would not learn that an earlier attempt may have been applied.
            throw new RpcException(new Status(StatusCode.Unauthenticated, $"PasswordProvider failed: {e.Message}"));
        }
    }

    private async Task<Registration?> RegisterAsync(Endpoint member, CallOptions options)
    {
        // Another request may have detected etcd while this request waited for the lock.
        if (_isEtcd)
        {
            return null;
        }

        try
        {
            var reply = await member.Retry.RegisterAsync(new RegisterRequest(), options).ConfigureAwait(false);
            return new Registration(reply.ClientId);
        }
        catch (RpcException e) when (e.StatusCode == StatusCode.Unimplemented)
        {
            _isEtcd = true;
            return null;
        }
    }
}
