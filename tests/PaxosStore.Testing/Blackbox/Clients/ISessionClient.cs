using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>
/// Performs each <see cref="SessionStep"/> through one API, on one session at a time. <see cref="ClientErrors"/>
/// classifies the errors.
/// </summary>
internal interface ISessionClient : IDisposable
{
    ClientKind Kind { get; }

    /// <summary>Gets the ID of the session that was opened last.</summary>
    string SessionId { get; }

    /// <summary>Opens a session for a lock. The API may choose a longer timeout.</summary>
    Task<SessionReply> OpenAsync(string name, TimeSpan timeout);

    Task<SessionReply> RenewAsync();

    Task<SessionReply> CloseAsync();

    Task<SessionReply> AcquireAsync(string name);

    Task<SessionReply> ReleaseAsync(string name);

    Task<SessionReply> InspectAsync(string name);

    /// <summary>Stops everything that keeps the session alive, as a crash of the client would.</summary>
    void Abandon();
}
