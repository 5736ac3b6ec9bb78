using PaxosStore.Kv.Machine;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Simulator.SplitBrain;

/// <summary>How far a wall clock is off, in milliseconds.</summary>
internal enum Clock
{
    Behind = -500,
    Right = 0,
    Ahead = 500,
}

/// <summary>A set of hosts, or of clusters, by their indexes.</summary>
internal readonly record struct Set(int Bits)
{
    public int Count => int.PopCount(Bits);

    public static Set operator |(Set some, Set others) => new(some.Bits | others.Bits);

    public static Set Of(params IEnumerable<int> indexes) => new(indexes.Aggregate(0, (bits, i) => bits | (1 << i)));

    public bool Has(int index) => (Bits & (1 << index)) != 0;

    public Set Without(int index) => new(Bits & ~(1 << index));
}

/// <summary>The replicated state of a cluster, as far as one member has learned it.</summary>
/// <param name="Version">Counts the changes.</param>
/// <param name="Voters">The hosts of the voters.</param>
/// <param name="Replicas">The hosts of the other members.</param>
/// <param name="Former">The hosts of the former members that the product has not struck off.</param>
internal readonly record struct View(int Version, Set Voters, Set Replicas = default, Set Former = default)
{
    public Set Members => Voters | Replicas;
}

/// <summary>A data directory.</summary>
/// <param name="Cluster">The index of its cluster in <see cref="Deployment.Clusters"/>.</param>
/// <param name="View">Its state.</param>
/// <param name="IsBootstrappedByFlags">Whether its member has bootstrapped because of plain flags.</param>
/// <param name="IsFenced">Whether it has the file <c>fenced</c>.</param>
internal readonly record struct Disk(int Cluster, View View, bool IsBootstrappedByFlags = false, bool IsFenced = false);

/// <summary>A machine with one address, and its process.</summary>
internal record struct Host(int Index)
{
    public Disk? Disk { get; set; }

    /// <summary>Gets or sets the directory that the last wipe, restore or recovery has replaced.</summary>
    public Disk? PreviousDisk { get; set; }

    public bool IsDiskBroken { get; set; }

    public bool IsRunning { get; set; }

    /// <inheritdoc cref="Node.Fencing.SplitBrainFacts.IsCold"/>
    public bool IsCold { get; set; }

    /// <summary>Gets or sets whether the process began after its standby had taken over.</summary>
    public bool IsLate { get; set; }

    public bool HasLeader { get; set; }

    public Fence? Fence { get; set; }

    public readonly int Cluster => Disk!.Value.Cluster;

    public readonly View View => Disk!.Value.View;

    public readonly bool MayServe => IsRunning && Fence is null;
}

/// <summary>A cluster. Only its generation comes from the rules; the rest is what has really happened.</summary>
/// <param name="Generation">What the rules have named it.</param>
/// <param name="Store">The index of the first cluster of the store that the operator meant.</param>
internal readonly record struct Cluster(Generation Generation, int Store)
{
    /// <summary>Gets the clusters that it has replaced: those of its data, and those that answered it.</summary>
    public Set Replaced { get; init; }

    /// <summary>Gets the hosts that its data has listed, and on which an old member may still start.</summary>
    public Set Unfenced { get; init; }

    /// <summary>Gets whether its standby has taken over.</summary>
    public bool IsTakenOver { get; init; }

    public bool HadWrongClock { get; init; }
}
