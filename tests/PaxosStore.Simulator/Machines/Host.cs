using PaxosStore.Consensus;
using PaxosStore.Node.Lifecycle.Joining;

namespace PaxosStore.Simulator;

/// <summary>A machine with a name and an address. After each loss of its disk it runs another member.</summary>
/// <param name="index">Its place in the network.</param>
internal sealed class Host(int index)
{
    public int Index => index;

    public string Name { get; } = $"m{index + 1}";

    public string Address { get; } = AddressOf(index);

    /// <summary>Gets or sets the member whose data is on the disk, or null if it has none.</summary>
    public SimMember? Member { get; set; }

    /// <summary>Gets or sets the ID of the directory on the disk.</summary>
    public ulong Directory { get; set; }

    /// <summary>Gets or sets the peers that damaged data on the disk lists, or null if the disk holds none.</summary>
    public IReadOnlyList<string>? FormerPeers { get; set; }

    /// <summary>Gets or sets the attempt of the process that runs on the empty disk, if one runs.</summary>
    public JoinAttempt? Attempt { get; set; }

    /// <summary>Gets or sets the time before which no process starts on the empty disk.</summary>
    public long StartsAt { get; set; }

    /// <summary>Gets or sets the last time at which the member was down, paused or cut off from any host.</summary>
    public long TroubledAt { get; set; }

    public static string AddressOf(int index) => $"h{index + 1}";
}

/// <summary>Carries a <see cref="JoinRequest"/> or a <see cref="JoinAnswer"/> between hosts.</summary>
internal sealed record HostMessage(object Content) : Message;

/// <summary>What one process of a member knows for its <see cref="JoinPolicy"/>, beyond its roles.</summary>
/// <param name="StartedAt">When the process started.</param>
/// <param name="CaughtUpAt">The slot that it must apply before it serves.</param>
internal sealed record ProcessFacts(long StartedAt, long CaughtUpAt)
{
    public Dictionary<MemberId, long> HeardAt { get; } = [];
}
