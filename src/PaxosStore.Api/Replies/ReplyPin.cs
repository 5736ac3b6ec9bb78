using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Keeps the records of an unfinished reply readable, although they may be overwritten and compacted meanwhile. Garbage
/// collection spares their value files, and the memory account charges the compacted versions to the client.
/// </summary>
internal sealed class ReplyPin : ValuePin
{
    /// <summary>
    /// The time after which the files are no longer spared. A client that reads a few bytes now and then could
    /// otherwise fill the disk, or prevent an erasure. Its reply goes on as long as the files still exist.
    /// </summary>
    public static readonly TimeSpan MaxAge = TimeSpan.FromMinutes(5);

    private readonly ConnectionAccount _connection;
    private readonly IEnumerable<LargeValue> _values;
    private readonly long _createdAt;

    /// <param name="connection">The connection, which closes if the member needs the memory.</param>
    /// <param name="values">The values. Another thread may enumerate them at any time.</param>
    public ReplyPin(ConnectionAccount connection, IEnumerable<LargeValue> values)
        : base(connection.Account)
    {
        _connection = connection;
        _values = values;
        _createdAt = connection.Time.GetTimestamp();
        Owner = connection.Owner;
        RetainState(true);
        Open();
    }

    public override IEnumerable<LargeValue>? PinnedValues =>
        !IsClosed && _connection.Time.GetElapsedTime(_createdAt) < MaxAge ? _values : null;

    protected override string Address => _connection.RemoteAddress;

    protected override void OnCancelled() => _connection.Evict();
}
