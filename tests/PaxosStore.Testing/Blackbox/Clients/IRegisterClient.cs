using PaxosStore.Testing.History;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>The result of a read.</summary>
/// <param name="Value">The value, or null if the key does not exist.</param>
/// <param name="Version">The number that a compare-and-set of this API expects.</param>
/// <param name="Revision">The value for <see cref="Operation.Revision"/>.</param>
internal readonly record struct Reading(string? Value, long Version, long Revision);

/// <summary>Reads and writes single keys through one API. <see cref="ClientErrors"/> classifies the errors.</summary>
internal interface IRegisterClient : IDisposable
{
    ClientKind Kind { get; }

    /// <summary>Gets the name of the member that received the last request, or an empty string if unknown.</summary>
    string Member { get; }

    /// <summary>Reads a key linearizably.</summary>
    Task<Reading> GetAsync(string key);

    /// <summary>Writes a key. Returns the revision, or 0 if the API reports none.</summary>
    Task<long> PutAsync(string key, string value);

    /// <summary>Writes a key if it has not changed since a read. Returns the revision, or null if it has.</summary>
    Task<long?> CompareAndSetAsync(string key, Reading expected, string value);
}
