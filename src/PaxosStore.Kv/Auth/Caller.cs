namespace PaxosStore.Kv.Auth;

/// <summary>
/// The caller of a command or a read. APIs make callers from credentials that they have checked. The state machine
/// trusts the name, and decides by its own users and roles what the caller may do. A client that showed no credentials
/// has no caller at all.
/// </summary>
/// <param name="User">Name of the user; empty for <see cref="Node"/>.</param>
/// <param name="AuthRevision">
/// Revision of users and roles at which the credentials were checked. Once it is outdated, the caller must show them
/// again.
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
