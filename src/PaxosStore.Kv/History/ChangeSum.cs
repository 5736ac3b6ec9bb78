using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.History;

/// <summary>Adds up the entries that one revision has changed.</summary>
internal struct ChangeSum
{
    /// <summary>The first version, or null if there is none.</summary>
    public KeyVersion? First { get; private set; }

    /// <summary>The key space of the entries, or null if they have several.</summary>
    public KeySpace? Space { get; private set; }

    /// <summary>The beginning that all names share.</summary>
    public ReadOnlyMemory<byte> Prefix { get; private set; }

    public int Created { get; private set; }

    public int Changed { get; private set; }

    public int Deleted { get; private set; }

    public void Add(KeyVersion version, ReadOnlyMemory<byte> name)
    {
        Prefix = First is null ? name : Prefix[..Prefix.Span.CommonPrefixLength(name.Span)];
        Space = First is null || Space == version.Space ? version.Space : null;
        First ??= version;
        Deleted += version.IsTombstone ? 1 : 0;
        Created += version.Version == 1 ? 1 : 0;
        Changed += version.Version > 1 ? 1 : 0;
    }
}
