namespace PaxosStore.Node.Transport;

/// <summary>
/// The first bytes of a connection between members. They keep other Akka systems away from Akka.Remote. They are no
/// secret: only peer certificates stop an attacker.
/// </summary>
internal static class PeerPreface
{
    private static readonly byte[] Association = "PaxosStore/1"u8.ToArray();
    private static readonly byte[] LivenessCheck = "PaxosStore/?"u8.ToArray();

    public static ValueTask WriteAsync(Stream stream, CancellationToken cancellationToken) =>
        stream.WriteAsync(Association, cancellationToken);

    /// <summary>Waits for an answer of the member itself. A proxy in front of it may accept any connection.</summary>
    /// <exception cref="IOException">The connection ended without an answer.</exception>
    public static async Task CheckLivenessAsync(Stream stream, CancellationToken cancellationToken)
    {
        await stream.WriteAsync(LivenessCheck, cancellationToken).ConfigureAwait(false);
        await stream.ReadExactlyAsync(new byte[1], cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns true if the caller wants an association. Answers a liveness check and returns false.</summary>
    /// <exception cref="IOException">The caller sent something else.</exception>
    public static bool Read(Stream stream)
    {
        var received = new byte[Association.Length];
        stream.ReadExactly(received);
        if (received.AsSpan().SequenceEqual(LivenessCheck))
        {
            stream.WriteByte(1);
            return false;
        }

        if (!received.AsSpan().SequenceEqual(Association))
        {
            throw new IOException("this port is for members only; applications connect to a client URL");
        }

        return true;
    }
}
