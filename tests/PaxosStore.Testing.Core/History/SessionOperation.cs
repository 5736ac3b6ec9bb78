using System.Text.Json;
using System.Text.Json.Serialization;

namespace PaxosStore.Testing.History;

/// <summary>The operations on sessions and locks that all APIs have in common.</summary>
public enum SessionStep
{
    /// <summary>Creates a session: an etcd lease, or a session of Consul or ZooKeeper.</summary>
    Open,

    /// <summary>Restarts the session's timeout. The reply is negative if the session has ended.</summary>
    Renew,

    /// <summary>Ends the session, unless it has ended already.</summary>
    Close,

    /// <summary>Requests the lock. A session gets its lock at most once.</summary>
    Acquire,

    /// <summary>Releases the lock and keeps the session.</summary>
    Release,

    /// <summary>Reads the lock's holder linearizably, without renewing the session.</summary>
    Inspect,
}

/// <summary>The reply to a <see cref="SessionStep"/>.</summary>
/// <param name="Succeeded">False if the session to renew has ended, or the lock was refused.</param>
/// <param name="Timeout">Open, renew: the time, counted from the call, for which the session must last.</param>
/// <param name="Token">
/// Acquire: the fencing token. Inspect: that of the lock, if the lock is one key that expires.
/// </param>
/// <param name="Holder">Inspect: the session that holds the lock, or null.</param>
public sealed record SessionReply(
    bool Succeeded = true,
    TimeSpan Timeout = default,
    long Token = 0,
    string? Holder = null
);

/// <summary>One operation on a session or its lock.</summary>
/// <param name="Api">The kind of client.</param>
/// <param name="Session">The store's ID of the session.</param>
/// <param name="Lock">The name of the lock.</param>
/// <param name="Step">The operation.</param>
/// <param name="Call">The time of the call, as returned by <see cref="HistoryRecorder.Now"/>.</param>
/// <param name="Return">The time of the reply or the error.</param>
/// <param name="Reply">The reply, or null if the operation may or may not have happened.</param>
/// <param name="Error">The reason why there is no reply.</param>
public sealed record SessionOperation(
    ClientKind Api,
    string Session,
    string Lock,
    SessionStep Step,
    long Call,
    long Return,
    SessionReply? Reply,
    string? Error = null
)
{
    private static readonly JsonSerializerOptions Json = new(JsonSerializerDefaults.Web)
    {
        Converters = { new JsonStringEnumConverter() },
    };

    /// <summary>Gets a value indicating whether the store granted the lock.</summary>
    [JsonIgnore]
    public bool IsGrant => Step == SessionStep.Acquire && Reply is { Succeeded: true };

    /// <summary>Writes one operation per line.</summary>
    public static void Save(string path, IEnumerable<SessionOperation> operations) =>
        File.WriteAllLines(path, operations.Select(o => JsonSerializer.Serialize(o, Json)));

    /// <summary>Reads a file that <see cref="Save"/> wrote.</summary>
    public static IReadOnlyList<SessionOperation> Load(string path) =>
        [.. File.ReadLines(path).Select(line => JsonSerializer.Deserialize<SessionOperation>(line, Json)!)];
}
