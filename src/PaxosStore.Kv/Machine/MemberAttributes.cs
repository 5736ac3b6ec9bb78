using System.Collections.Immutable;

namespace PaxosStore.Kv.Machine;

/// <summary>What a member publishes about itself.</summary>
/// <param name="Name">Its human-readable name.</param>
/// <param name="ClientUrls">The URLs for its clients.</param>
/// <param name="Incarnation">The first incarnation other than 0 that it published; 0 when there is none.</param>
public sealed record MemberAttributes(string Name, ImmutableArray<string> ClientUrls, ulong Incarnation = 0)
{
    /// <summary>Compares by content.</summary>
    public bool Equals(MemberAttributes? other) =>
        other is not null
        && Name == other.Name
        && Incarnation == other.Incarnation
        && ClientUrls.AsSpan().SequenceEqual(other.ClientUrls.AsSpan());

    /// <summary>Computed from the content, the same in every process.</summary>
    public override int GetHashCode() => (Name.Length * 31) + (ClientUrls.IsDefault ? 0 : ClientUrls.Length);
}
