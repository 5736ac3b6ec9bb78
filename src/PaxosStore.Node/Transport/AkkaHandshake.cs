using Akka.Actor;
using Google.Protobuf;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Transport;

/// <summary>
/// Checks which node answered an outbound connection. A stale DNS record can lead to another node, and Akka.Remote
/// would keep that connection although the node drops all its messages.
/// </summary>
internal static class AkkaHandshake
{
    /// <summary>Returns the address in a handshake if it differs from the dialed one, and null otherwise.</summary>
    public static string? FindWrongOrigin(byte[] frame, Address dialed)
    {
        WireAkkaAddress? origin;
        try
        {
            origin = WireAkkaFrame.Parser.ParseFrom(frame).Instruction?.Handshake?.Origin;
        }
        catch (InvalidProtocolBufferException)
        {
            // Akka.Remote rejects the frame.
            return null;
        }

        return origin is null || (origin.Port == dialed.Port && IsSameHost(origin.Host, dialed.Host))
            ? null
            : $"{origin.Host}:{origin.Port}";
    }

    private static bool IsSameHost(string a, string b) =>
        a.Trim('[', ']').Equals(b.Trim('[', ']'), StringComparison.OrdinalIgnoreCase);
}
