namespace PaxosStore.Testing.History;

/// <summary>The data that a restore of a backup must bring back.</summary>
/// <param name="Revision">The revision at which the backup was taken.</param>
/// <param name="Keys">The last put of each key, without the keys that end with their leases.</param>
/// <param name="Znodes">The data of each znode.</param>
public sealed record Backup(long Revision, IReadOnlyList<SeenEvent> Keys, IReadOnlyDictionary<string, string> Znodes)
{
    /// <summary>Gets the last put of each key that had a lease. A restore may bring it back as a new write.</summary>
    public IReadOnlyList<SeenEvent> Expiring { get; init; } = [];

    /// <summary>Returns the value of a key or znode, or null if the backup does not hold it.</summary>
    public string? ValueOf(string key) => Znodes.GetValueOrDefault(key) ?? Keys.FirstOrDefault(k => k.Key == key).Value;
}

/// <summary>
/// A restore into the running cluster that took effect. At one point between its call and its return, it writes the
/// backup's value to every znode and every key without a lease, and compacts the history.
/// </summary>
/// <param name="Call">The time of the call, as returned by <see cref="HistoryRecorder.Now"/>.</param>
/// <param name="Return">The time at which a client first knew that it had taken effect.</param>
/// <param name="Revision">The revision to which the store jumped.</param>
/// <param name="Backup">The data.</param>
public sealed record Restore(long Call, long Return, long Revision, Backup Backup)
{
    /// <summary>
    /// Gets the last put of each key that had a lease right after the restore. The checkers verify it.
    /// </summary>
    public IReadOnlyList<SeenEvent> Kept { get; init; } = [];

    /// <summary>Returns whether one of <see cref="Kept"/> is a new write of a key that expires in the backup.</summary>
    public bool HasReturned(SeenEvent put) =>
        put.CreateRevision > Backup.Revision
        && Backup.Expiring.Any(saved => saved.Key == put.Key && saved.Value == put.Value);

    /// <summary>Returns the last put of each key that existed right after the restore.</summary>
    public IEnumerable<SeenEvent> ListKeys() => Kept.UnionBy(Backup.Keys, put => put.Key);

    /// <summary>Returns the value of a key or znode right after the restore, or null.</summary>
    public string? ValueOf(string key) => Kept.FirstOrDefault(put => put.Key == key).Value ?? Backup.ValueOf(key);

    /// <summary>Returns the restore's write to one key. Its value is null if the restore deletes the key.</summary>
    public Operation WriteTo(string key) =>
        new()
        {
            Id = -1,
            Client = 0,
            Member = "paxosctl",
            Kind = OperationKind.Put,
            Key = key,
            Value = ValueOf(key),
            Call = Call,
            Return = Return,
            Outcome = Outcome.Ok,
            Revision = Revision,
        };

    /// <summary>
    /// Turns a refused compare-and-set into a read if the restore may have brought back the expected value. Only etcd's
    /// clients read the value in the same step as they compare it.
    /// </summary>
    public Operation Interpret(Operation o) =>
        o is { Kind: OperationKind.CompareAndSet, Outcome: Outcome.Ok, Succeeded: false, Api: not ClientKind.Etcd }
        && o.Call <= Return
        && o.Return >= Call
        && o.Seen == o.Expected
        && o.Seen == ValueOf(o.Key)
            ? o with
            {
                Kind = OperationKind.Get,
            }
            : o;
}
