namespace PaxosStore.Diagnostics;

/// <summary>Completes a member's status with what only its APIs know.</summary>
/// <param name="status">The status without <see cref="MemberStatus.Apis"/> and the clients' certificates.</param>
/// <param name="users">The users for <see cref="ServingStatus.LastSeen"/>.</param>
public delegate MemberStatus ApiDescriber(MemberStatus status, IReadOnlyList<string> users);

/// <summary>Describes a running member. It needs no quorum, and is thread-safe.</summary>
public interface IStatusSource
{
    /// <summary>The number of users that <see cref="AskAbout"/> keeps.</summary>
    const int MaxUsers = 256;

    /// <summary>Builds the member's status, and adds the last ones of its peers.</summary>
    Observation Observe();

    /// <summary>Makes the statuses of the next seconds say when they have last seen some users.</summary>
    void AskAbout(IEnumerable<string> users);

    /// <summary>Lets the APIs add to each status.</summary>
    void Attach(ApiDescriber describe);
}
