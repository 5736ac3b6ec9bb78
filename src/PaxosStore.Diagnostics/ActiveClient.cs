using PaxosStore.Kv.Auth;

namespace PaxosStore.Diagnostics;

/// <summary>A client whose requests a member has served in the last hour.</summary>
/// <param name="User">Its user, or empty if the API was open and the client named none.</param>
/// <param name="Address">Its IP address.</param>
/// <param name="Api">The API that it uses.</param>
public sealed record ActiveClient(string User, string Address, ClientApi Api)
{
    /// <summary>Gets whether its certificate has named its user, without a password or a token.</summary>
    public bool UsesCertificate { get; init; }

    /// <summary>
    /// Gets whether it has a request or a stream open, or had one in the last minute. Managing users does not count,
    /// nor does the dashboard, or a command of paxosctl that neither watches nor holds a lock.
    /// </summary>
    public bool IsRunning { get; init; }

    /// <summary>Names the client for an operator.</summary>
    public string Describe() => $"{(User.Length == 0 ? "a client without a user" : $"the user {User}")} at {Address}";
}

/// <summary>A client that was working, and that a member now refuses again and again.</summary>
/// <param name="Client">The client, or null if the reader may learn no names.</param>
/// <param name="Reason">Why the member refuses it, such as "its password is wrong".</param>
public sealed record Lockout(ActiveClient? Client, string Reason);
