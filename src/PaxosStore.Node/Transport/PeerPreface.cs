namespace PaxosStore.Node.Transport;

/// <summary>
/// The first bytes of a connection between members. They keep other Akka systems away from Akka.Remote. They are no
/// secret: only peer certificates stop an attacker.
/// </summary>
internal static class PeerPreface
{
    private static readonly byte[] Bytes = "PaxosStore/1"u8.ToArray();

    public static ValueTask WriteAsync(Stream stream, CancellationToken cancellationToken) =>
        stream.WriteAsync(Bytes, cancellationToken);

    /// <exception cref="IOException">The caller sent something else.</exception>
    public static void Read(Stream stream)
    {
        var received = new byte[Bytes.Length];
        stream.ReadExactly(received);
        if (!received.AsSpan().SequenceEqual(Bytes))
        {
            throw new IOException("this port is for members only; applications connect to a client URL");
        }
    }
}
