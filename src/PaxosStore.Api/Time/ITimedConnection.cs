namespace PaxosStore.Api;

/// <summary>What a <see cref="RequestClock"/> needs from the connection of its request.</summary>
internal interface ITimedConnection
{
    /// <summary>Gets the name for which shared queues and tables count: the user, or else the address.</summary>
    string Caller { get; }

    /// <summary>
    /// Reports that a request starts or stops waiting: for its client, its write, its turn or memory. It may keep a
    /// view meanwhile.
    /// </summary>
    void OnWaiting(bool isWaiting);
}
