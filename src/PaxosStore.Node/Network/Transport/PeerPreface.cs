using System.Buffers.Binary;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Network.Transport;

/// <summary>
/// The first bytes of a connection between members. They keep other Akka systems away from Akka.Remote. They are no
/// secret: only peer certificates stop an attacker.
/// </summary>
internal static class PeerPreface
{
    private static readonly byte[] Association = "PaxosStore/1"u8.ToArray();
    private static readonly byte[] LivenessCheck = "PaxosStore/?"u8.ToArray();
    private static readonly byte[] Greetings = "PaxosStore/G"u8.ToArray();

    /// <summary>Asks for an association.</summary>
    /// <param name="stream">The connection.</param>
    /// <param name="process">A random number that identifies the calling process.</param>
    /// <param name="cancellationToken">Ends the wait.</param>
    public static ValueTask WriteAsync(Stream stream, ulong process, CancellationToken cancellationToken) =>
        stream.WriteAsync((byte[])[.. Association, .. Encode(process)], cancellationToken);

    /// <summary>Returns the process that answers. A proxy in front of a member may accept any connection.</summary>
    /// <exception cref="IOException">The connection ended without an answer.</exception>
    public static async Task<ulong> CheckLivenessAsync(Stream stream, CancellationToken cancellationToken)
    {
        await stream.WriteAsync(LivenessCheck, cancellationToken).ConfigureAwait(false);
        var process = new byte[sizeof(ulong)];
        await stream.ReadExactlyAsync(process, cancellationToken).ConfigureAwait(false);
        return BinaryPrimitives.ReadUInt64LittleEndian(process);
    }

    /// <summary>Sends a greeting, and returns that of the other side.</summary>
    /// <exception cref="IOException">The connection ended without a valid answer.</exception>
    public static async Task<Greeting?> GreetAsync(Stream stream, Greeting? own, CancellationToken cancellationToken)
    {
        await stream.WriteAsync((byte[])[.. Greetings, .. Encode(own)], cancellationToken).ConfigureAwait(false);
        var length = new byte[sizeof(ushort)];
        await stream.ReadExactlyAsync(length, cancellationToken).ConfigureAwait(false);
        var answer = new byte[BinaryPrimitives.ReadUInt16LittleEndian(length)];
        await stream.ReadExactlyAsync(answer, cancellationToken).ConfigureAwait(false);
        return Greeting.Decode(answer);
    }

    /// <summary>
    /// Returns the process that wants an association. Answers a liveness check or a greeting, and returns null.
    /// </summary>
    /// <exception cref="IOException">The caller sent something else.</exception>
    public static ulong? Read(Stream stream, ulong ownProcess, Func<Greeting?, Greeting?> answerGreeting)
    {
        var received = new byte[Association.Length];
        stream.ReadExactly(received);
        if (received.AsSpan().SequenceEqual(LivenessCheck))
        {
            stream.Write(Encode(ownProcess));
            return null;
        }

        if (received.AsSpan().SequenceEqual(Greetings))
        {
            stream.ReadExactly(received, 0, sizeof(ushort));
            var greeting = new byte[BinaryPrimitives.ReadUInt16LittleEndian(received)];
            stream.ReadExactly(greeting);
            stream.Write(Encode(answerGreeting(Greeting.Decode(greeting))));
            return null;
        }

        if (!received.AsSpan().SequenceEqual(Association))
        {
            throw new IOException("this port is for members only; applications connect to a client URL");
        }

        stream.ReadExactly(received, 0, sizeof(ulong));
        return BinaryPrimitives.ReadUInt64LittleEndian(received);
    }

    private static byte[] Encode(Greeting? greeting)
    {
        byte[] bytes = [0, 0, .. Greeting.Encode(greeting)];
        BinaryPrimitives.WriteUInt16LittleEndian(bytes, checked((ushort)(bytes.Length - sizeof(ushort))));
        return bytes;
    }

    private static byte[] Encode(ulong process)
    {
        var bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, process);
        return bytes;
    }
}
