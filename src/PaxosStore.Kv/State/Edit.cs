namespace PaxosStore.Kv;

/// <summary>What a key holds beside its name and its revisions.</summary>
internal readonly record struct KeyContent(ReadOnlyMemory<byte> Value, long Lease = 0, KeyAttributes? Attributes = null)
{
    public static KeyContent Of(KeyVersion version) => new(version.Value, version.Lease, version.Attributes);

    public bool Equals(KeyContent other) => Lease == other.Lease && Attributes == other.Attributes && Value.Span.SequenceEqual(other.Value.Span);

    public override int GetHashCode() => (Value.Length, Lease).GetHashCode();
}

/// <summary>
/// Changes that a command prepares before it writes them at one revision, or drops them. Later steps of the command see earlier ones. A key is written once, and only if
/// a step has changed it. That holds even if a later step restores the old content, because the reply tells the new revision.
/// </summary>
internal sealed class Edit(MvccStore store)
{
    private readonly SortedDictionary<byte[], KeyContent?> _changes = new(ByteOrder.Instance);

    // Keys that were deleted and written again: they begin anew, even with the content they had.
    private readonly SortedSet<byte[]> _renewed = new(ByteOrder.Instance);

    /// <summary>Revision at which the changes will be written.</summary>
    public long Revision => store.Revision + 1;

    /// <summary>Keys that will be written or deleted, in their order.</summary>
    public IReadOnlyCollection<byte[]> Changed => _changes.Keys;

    /// <summary>What a key holds by now; null when there is none.</summary>
    public KeyContent? Find(byte[] key) => _changes.TryGetValue(key, out var changed) ? changed : Before(key) is { } live ? KeyContent.Of(live) : null;

    /// <summary>The key as it was before the command; null when there was none.</summary>
    public KeyVersion? Before(byte[] key) => store.Find(key);

    /// <summary>Revisions that the key will have after the command: of its creation and its last change.</summary>
    public (long Create, long Mod) Revisions(byte[] key)
    {
        var before = Before(key);
        return (before is null || _renewed.Contains(key) ? Revision : before.CreateRevision, _changes.ContainsKey(key) ? Revision : before?.ModRevision ?? Revision);
    }

    /// <summary>Keys that are there by now and begin with <paramref name="prefix"/>, in their order.</summary>
    public List<byte[]> KeysUnder(byte[] prefix)
    {
        var keys = new SortedSet<byte[]>(store.Reader.LiveUnder(prefix).Select(version => version.Key), ByteOrder.Instance);
        foreach (var (key, content) in _changes)
        {
            if (!key.AsSpan().StartsWith(prefix)) continue;
            if (content is null) keys.Remove(key);
            else keys.Add(key);
        }

        return [.. keys];
    }

    /// <summary>Whether no key is there by now that begins with <paramref name="prefix"/>.</summary>
    public bool IsEmptyUnder(byte[] prefix)
    {
        if (_changes.Any(change => change.Value is not null && change.Key.AsSpan().StartsWith(prefix))) return false;
        var first = new FirstLeft(_changes);
        return store.Reader.WalkUnder(prefix, ref first);
    }

    public void Put(byte[] key, KeyContent content)
    {
        if (Find(key) == content) return;
        if (_changes.TryGetValue(key, out var changed) && changed is null) _renewed.Add(key);
        _changes[key] = content;
    }

    public void Delete(byte[] key)
    {
        if (Before(key) is not null || _changes.ContainsKey(key)) _changes[key] = null;
    }

    /// <summary>Writes the changes; the revision moves by one if there are any.</summary>
    public void Commit()
    {
        store.Begin();
        foreach (var (key, content) in _changes)
        {
            // A key that lasted for this command only leaves its trace: its revision has been told, and must not be another's.
            if (content is null && Before(key) is null) store.Put(key, default, 0, null);
            if ((content is null || _renewed.Contains(key)) && Before(key) is { } live) store.Delete(live);
            if (content is { } written) store.Put(key, KeyVersion.Own(written.Value), written.Lease, written.Attributes);
        }

        store.Commit();
        _changes.Clear();
    }

    /// <summary>Ends the walk at the first key that has not been deleted.</summary>
    private readonly struct FirstLeft(SortedDictionary<byte[], KeyContent?> changes) : IKeyVisitor
    {
        public bool Visit(KeyVersion version) => changes.TryGetValue(version.Key, out var changed) && changed is null;
    }
}
