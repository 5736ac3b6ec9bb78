using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Znodes;

/// <summary>
/// Identifies a session and the connection that owns it. Resuming a session increases its epoch, and commands from
/// earlier epochs are rejected.
/// </summary>
/// <param name="Id">The ID of the session and of its lease.</param>
/// <param name="Epoch">The revision at which the connection opened or resumed the session.</param>
public readonly record struct ZnodeSession(long Id, long Epoch)
{
    /// <summary>Returns whether a session exists and has this secret.</summary>
    public static bool HasSecret(KvView view, long id, ReadOnlyMemory<byte> secret) =>
        view.Find(ZnodeKeys.Session(id))?.Value.SequenceEqual(secret) == true;

    /// <summary>The IDs of all sessions of a view.</summary>
    public static IEnumerable<long> All(KvView view) =>
        view.Under(ZnodeKeys.Of(ZnodeKeys.Sessions, "")).Select(session => session.Lease);

    /// <summary>Returns a session with its present epoch, or null if it has ended.</summary>
    public static ZnodeSession? Find(KvView view, long id) =>
        view.Find(ZnodeKeys.Session(id)) is { } record ? new ZnodeSession(id, record.ModRevision) : null;

    /// <summary>The paths of a session's ephemeral znodes.</summary>
    public static IEnumerable<string> Ephemerals(KvView view, long id)
    {
        var keys = view.Leases.GetValueOrDefault(id) is { Ending: LeaseEnding.Znodes } lease ? lease.Keys : [];
        foreach (var key in keys.Where(key => key[1] == ZnodeKeys.Nodes))
        {
            view.Reader.Budget?.Charge(MemoryFactors.RecordBytes + (sizeof(char) * key.Length), 0);
            yield return ZnodeKeys.GetPath(key);
        }
    }

    internal static ZnodeSession Read(ref ByteReader reader) => new(reader.Signed(), reader.Signed());

    internal ByteWriter Write(ByteWriter writer) => writer.Signed(Id).Signed(Epoch);

    /// <inheritdoc cref="IsHeld(KvState)"/>
    internal bool IsHeld(KvView view) => view.Find(ZnodeKeys.Session(Id))?.ModRevision == Epoch;

    /// <summary>Returns whether the session exists and this connection still owns it.</summary>
    internal bool IsHeld(KvState state) => state.Store.Find(ZnodeKeys.Session(Id))?.ModRevision == Epoch;
}
