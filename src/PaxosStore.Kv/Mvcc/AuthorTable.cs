using System.Collections.Immutable;
using System.Runtime.InteropServices;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Mvcc;

/// <summary>
/// Holds each author of the revisions above the compact revision once. Versions refer to it by an ID, which is local to
/// this member. An author leaves the table when its last version is compacted, so all members hold the same authors.
/// </summary>
internal sealed class AuthorTable
{
    /// <summary>The ID of an unknown author.</summary>
    public const int None = 0;

    private readonly Dictionary<Author, int> _ids = [];
    private readonly Dictionary<int, KeyVersion> _lastVersions = [];
    private int _lastId;

    /// <summary>The authors by ID. Views share it.</summary>
    public ImmutableDictionary<int, Author> ById { get; private set; } = ImmutableDictionary<int, Author>.Empty;

    /// <summary>The memory of all authors.</summary>
    public long Bytes { get; private set; }

    /// <summary>Records the author of the newest version, and returns the author's previous one, or null.</summary>
    public KeyVersion? Sign(KeyVersion version, Author? author)
    {
        if (author is null)
        {
            return null;
        }

        if (!_ids.TryGetValue(author, out var id))
        {
            id = NextId();
            _ids.Add(author, id);
            ById = ById.Add(id, author);
            Bytes += author.Bytes;
        }

        version.AuthorId = id;
        ref var last = ref CollectionsMarshal.GetValueRefOrAddDefault(_lastVersions, id, out _);
        var previous = last;
        last = version;
        return previous;
    }

    /// <summary>Undoes the signatures of one author, whose last version was <paramref name="previous"/>.</summary>
    public void RollBack(KeyVersion newest, KeyVersion? previous)
    {
        if (previous is null)
        {
            Release(newest);
        }
        else
        {
            _lastVersions[newest.AuthorId] = previous;
        }
    }

    /// <summary>Returns the bytes that <see cref="Release"/> would free.</summary>
    public long BytesFreedBy(KeyVersion version) => IsLast(version) ? ById[version.AuthorId].Bytes : 0;

    /// <summary>Removes the author of a compacted version, unless it has a later one.</summary>
    public void Release(KeyVersion version)
    {
        if (!IsLast(version))
        {
            return;
        }

        var author = ById[version.AuthorId];
        _ids.Remove(author);
        _lastVersions.Remove(version.AuthorId);
        ById = ById.Remove(version.AuthorId);
        Bytes -= author.Bytes;

        // A dictionary never shrinks by itself. After a burst of authors is compacted, the empty slots would stay in
        // memory, and no limit would count them.
        if (_ids.Count < _ids.Capacity / 8)
        {
            _ids.TrimExcess(2 * _ids.Count);
            _lastVersions.TrimExcess(2 * _ids.Count);
        }
    }

    private bool IsLast(KeyVersion version) =>
        version.AuthorId != None && ReferenceEquals(_lastVersions.GetValueOrDefault(version.AuthorId), version);

    private int NextId()
    {
        do
        {
            _lastId = (_lastId % int.MaxValue) + 1;
        } while (_lastVersions.ContainsKey(_lastId));

        return _lastId;
    }
}
