namespace PaxosStore.Kv.Auth;

/// <summary>
/// The identity behind a command or a read. An API creates it after verifying credentials. The state machine trusts the
/// name and checks the user's permissions. An unauthenticated client has a null caller.
/// </summary>
/// <param name="User">Name of the user; empty for <see cref="Node"/>.</param>
/// <param name="AuthRevision">
/// The auth revision at which the credentials were verified. They must be verified again when it changes.
/// </param>
public readonly record struct Caller(string User, long AuthRevision)
{
    /// <summary>
    /// The store's own nodes, which may do everything. An API never makes this caller from anything that a client sent.
    /// </summary>
    public static Caller Node { get; } = new("", 0);

    /// <summary>Whether the caller is <see cref="Node"/>.</summary>
    public bool IsNode => string.IsNullOrEmpty(User);
}
