using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Auth;

/// <summary>
/// How a client authenticated. It decides whether fair queues and tables count the client by its user or by its
/// address.
/// </summary>
public enum CallerKind : byte
{
    /// <summary>With credentials that an administrator has issued.</summary>
    User = 0,

    /// <summary>
    /// With a token from a Consul login. Each login creates a user, so a client that was counted by its user could get
    /// any number of shares from one JWT.
    /// </summary>
    Login = 1,

    /// <summary>
    /// Without credentials, through the default token of a member or an agent, or as the user that a web application
    /// lends to its callers.
    /// </summary>
    DefaultToken = 2,
}

/// <summary>
/// The identity behind a command or a read. An API creates it after verifying credentials. The state machine trusts the
/// name and checks the user's permissions. An unauthenticated client has a null caller.
/// </summary>
/// <param name="User">Name of the user; empty for <see cref="Member"/>.</param>
/// <param name="AuthRevision">
/// The auth revision at which the credentials were verified. They must be verified again if the user has
/// been given others since.
/// </param>
public readonly record struct Caller(string User, long AuthRevision)
{
    /// <summary>
    /// Gets the identity of the store's own members, which have unrestricted access. An API must never derive it from
    /// client input.
    /// </summary>
    public static Caller Member { get; } = new("", 0);

    /// <summary>Gets the API that admitted the caller as a guest, or null for a user and for a member.</summary>
    public ClientApi? GuestOf { get; private init; }

    /// <summary>Gets how the client became this user. It changes no permission.</summary>
    public CallerKind Kind { get; init; }

    /// <summary>
    /// Gets the most that the caller may do, whatever its roles say, or null. Such a caller is never an administrator.
    /// The log does not carry it, so the member that has identified the caller must check each request.
    /// </summary>
    public AuthRole? Ceiling { get; internal init; }

    /// <summary>Whether the caller is <see cref="Member"/>.</summary>
    public bool IsMember => string.IsNullOrEmpty(User);

    /// <summary>Whether any client can be this caller, without credentials.</summary>
    public bool IsAnonymous => GuestOf is not null || User == AuthState.Anonymous || Kind == CallerKind.DefaultToken;

    /// <summary>
    /// Returns the caller of an API that is open while authentication is enabled. A guest may use the data of its own
    /// API and nothing else.
    /// </summary>
    public static Caller Guest(ClientApi api) => new($"guest of {api}", 0) { GuestOf = api };

    /// <summary>Returns the name by which fair queues and tables count a client at an address.</summary>
    public string GetNameAt(string address) =>
        IsAnonymous ? address
        : Kind == CallerKind.Login ? $"login at {address}"
        : User;

    /// <summary>
    /// Returns the author of a change with this caller's user name. <see cref="Member"/> and guests have no user, so
    /// they leave the author unchanged.
    /// </summary>
    public Author Sign(Author client)
    {
        ArgumentNullException.ThrowIfNull(client);
        return IsMember || GuestOf is not null ? client : client.As(User);
    }
}
