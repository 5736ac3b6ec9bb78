using Akka.Actor;
using Google.Protobuf;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Network.Transport;

/// <summary>
/// Checks which member answered an outbound connection. A stale DNS record can lead to another member, and Akka.Remote
/// would keep that connection although the wrong member drops all its messages.
/// </summary>
internal static class AkkaHandshake
{
    /// <summary>Returns the address in a handshake if it differs from the dialed one, and null otherwise.</summary>
    public static string? FindWrongOrigin(byte[] frame, Address dialed) =>
        ReadOrigin(frame) is { } origin && !(origin.Port == dialed.Port && IsSameHost(origin.Host, dialed.Host))
            ? $"{origin.Host}:{origin.Port}"
            : null;

    /// <summary>Returns the address that the sender advertises, or null if the frame is no handshake.</summary>
    public static WireAkkaAddress? ReadOrigin(byte[] frame)
    {
        try
        {
            return WireAkkaFrame.Parser.ParseFrom(frame).Instruction?.Handshake?.Origin;
        }
        catch (InvalidProtocolBufferException)
        {
            // The frame is malformed. Akka.Remote parses it next and rejects it, so no handling is needed here.
            return null;
        }
    }

    private static bool IsSameHost(string a, string b) =>
        a.Trim('[', ']').Equals(b.Trim('[', ']'), StringComparison.OrdinalIgnoreCase);
}
