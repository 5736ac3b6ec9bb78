namespace PaxosStore.Client;

/// <summary>The result of an <see cref="Operation"/>.</summary>
/// <param name="Revision">The store's revision after the request.</param>
public abstract record OperationResult(long Revision);

/// <summary>The result of a <see cref="RangeOperation"/>.</summary>
/// <param name="Revision">The store's current revision.</param>
/// <param name="Entries">The entries, up to the limit.</param>
/// <param name="Count">The number of keys in the range, regardless of limit and filter.</param>
/// <param name="HasMore">Whether the limit left entries out.</param>
public sealed record RangeResult(long Revision, IReadOnlyList<Entry> Entries, long Count, bool HasMore)
    : OperationResult(Revision);

/// <summary>The result of a <see cref="PutOperation"/>.</summary>
/// <param name="Revision">The revision of the put.</param>
/// <param name="Previous">The replaced entry, if there was one and the request asked for it.</param>
public sealed record PutResult(long Revision, Entry? Previous = null) : OperationResult(Revision);

/// <summary>The result of a <see cref="DeleteOperation"/>.</summary>
/// <param name="Revision">The store's revision after the delete.</param>
/// <param name="Deleted">The number of deleted keys.</param>
/// <param name="Previous">The deleted entries, if the request asked for them.</param>
public sealed record DeleteResult(long Revision, long Deleted, IReadOnlyList<Entry> Previous)
    : OperationResult(Revision);

/// <summary>The result of a <see cref="Transaction"/>.</summary>
/// <param name="Revision">The store's revision after the transaction.</param>
/// <param name="Succeeded">Whether all conditions held.</param>
/// <param name="Results">One result for each operation of the branch that ran.</param>
public sealed record TransactionResult(long Revision, bool Succeeded, IReadOnlyList<OperationResult> Results);

/// <summary>The result of a compare-and-set.</summary>
/// <param name="Revision">The store's revision after the request.</param>
/// <param name="Succeeded">Whether the value was set.</param>
/// <param name="Current">The entry after the request; null if the key does not exist.</param>
public sealed record CompareAndSetResult(long Revision, bool Succeeded, Entry? Current);

/// <summary>A new lease.</summary>
/// <param name="Id">The ID to attach keys to.</param>
/// <param name="TimeToLive">The granted time to live, which can be longer than the requested one.</param>
public sealed record LeaseGrant(long Id, TimeSpan TimeToLive);
