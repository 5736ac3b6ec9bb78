using Google.Protobuf;
using PaxosStore.Kv.Machine;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Network.Wire;

/// <summary>
/// Tells another process to which cluster the sender belongs. Both the caller and the callee send one, so they learn of
/// each other whoever calls.
/// </summary>
/// <param name="PeerUrl">The sender's peer URL.</param>
/// <param name="Generation">The sender's cluster.</param>
internal sealed record Greeting(string PeerUrl, Generation Generation)
{
    /// <summary>Whether the sender knows a leader of its cluster.</summary>
    public bool HasLeader { get; init; }

    /// <summary>The number of voters in the sender's cluster if the sender is one of them, or else 0.</summary>
    public int VoterCount { get; init; }

    /// <summary>The last slot that the sender has applied.</summary>
    public long AppliedSlot { get; init; }

    /// <summary>The voter that the sender's cluster lists at the called address, or null.</summary>
    public ListedVoter? Callee { get; init; }

    /// <summary>The reason why the sender is fenced, or null.</summary>
    public Fence? Fence { get; init; }

    /// <summary>Returns the bytes of a greeting. A process without a cluster sends none.</summary>
    public static byte[] Encode(Greeting? greeting)
    {
        if (greeting is not { Callee: var callee, Fence: var fence })
        {
            return [];
        }

        var wire = new WireGreeting
        {
            PeerUrl = greeting.PeerUrl,
            Generation = ToWire(greeting.Generation),
            HasLeader = greeting.HasLeader,
            VoterCount = greeting.VoterCount,
            AppliedSlot = greeting.AppliedSlot,
            Callee = callee is null ? null : new() { Name = callee.Name, Token = callee.Token },
        };
        if (fence is not null)
        {
            wire.Fence = new WireFence
            {
                By = ToWire(fence.By),
                PeerUrl = fence.PeerUrl,
                IsDurable = fence.IsDurable,
            };
        }

        return wire.ToByteArray();
    }

    /// <summary>Reads what <see cref="Encode"/> has written.</summary>
    /// <exception cref="IOException">The bytes are malformed.</exception>
    public static Greeting? Decode(ReadOnlySpan<byte> bytes)
    {
        if (bytes.IsEmpty)
        {
            return null;
        }

        var wire = WireGreeting.Parser.ParseFrom(bytes);
        return new Greeting(ReadUrl(wire.PeerUrl), FromWire(wire.Generation))
        {
            HasLeader = wire.HasLeader,
            VoterCount = wire.VoterCount,
            AppliedSlot = wire.AppliedSlot,
            Callee = wire.Callee is { } callee ? new ListedVoter(callee.Name, callee.Token) : null,
            Fence = wire.Fence is { } fence ? new(FromWire(fence.By), ReadUrl(fence.PeerUrl), fence.IsDurable) : null,
        };
    }

    private static WireGeneration ToWire(Generation generation) =>
        new()
        {
            Store = generation.StoreId,
            Number = generation.Number,
            Cluster = generation.ClusterId,
        };

    private static Generation FromWire(WireGeneration? wire) =>
        wire?.Number <= Generation.MaxNumber
            ? new Generation(wire.Store, wire.Number, wire.Cluster)
            : throw new IOException("its greeting has no valid generation");

    private static string ReadUrl(string text) =>
        OptionValue.ParseUrl(text) is { } url
            ? MemberSettings.FormatUrl(url)
            : throw new IOException("its greeting has no valid peer URL");
}

/// <summary>A voter in the member list of a cluster.</summary>
/// <param name="Name">The voter's name.</param>
/// <param name="Token">The token of that cluster.</param>
internal sealed record ListedVoter(string Name, string Token);

/// <summary>The reason for which a member has stopped serving for good.</summary>
/// <param name="By">The cluster that has caused it.</param>
/// <param name="PeerUrl">The peer URL of a member of that cluster.</param>
/// <param name="IsDurable">
/// Whether the data directory records it, so that the member stays fenced after a restart.
/// </param>
internal sealed record Fence(Generation By, string PeerUrl, bool IsDurable = false);
