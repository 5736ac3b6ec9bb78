using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv;

/// <summary>
/// Encodes and decodes log commands and messages between members. Every message starts with the format version. Tags
/// must never change their meaning; golden tests enforce this. Decoding throws a <see cref="FormatException"/> for
/// non-canonical input. Decoded byte strings are slices of the input.
/// </summary>
public static class CommandCodec
{
    /// <summary>The highest value of <c>--max-request-bytes</c>.</summary>
    public const int MaxRequestBytes = 32 << 20;

    /// <summary>
    /// The size of the largest encoded command that a member proposes: the largest request, plus space for its caller
    /// and for the key in a URL. Messages between members must hold one such command.
    /// </summary>
    public const int MaxCommandBytes = MaxRequestBytes + (4 << 20);

    // These reserved tags introduce the caller, which precedes the command. Without a caller, none is written.
    private const byte ByUser = 252;
    private const byte ByNode = 253;
    private const byte ByGuest = 254;

    // This reserved tag introduces the origin (the client's API and address), which precedes the caller.
    private const byte From = 255;

    /// <summary>Encodes a command for the log.</summary>
    /// <param name="clientId">Client session.</param>
    /// <param name="requestNumber">The unique request number within the session, starting at 1.</param>
    /// <param name="acknowledgedBelow">The lowest request number that the client may still retry.</param>
    /// <param name="command">The command.</param>
    /// <exception cref="ArgumentException">The nesting is too deep, or a string is not valid Unicode.</exception>
    public static byte[] Encode(ulong clientId, long requestNumber, long acknowledgedBelow, KvCommand command)
    {
        // Measuring first gives the buffer its exact size, so that the command is copied only once.
        var counter = WriteEnvelope(new ByteWriter(16, onlyCounts: true));
        return WriteEnvelope(new ByteWriter(checked((int)counter.Count))).ToArray();

        ByteWriter WriteEnvelope(ByteWriter writer)
        {
            writer.Byte(ByteCodec.FormatVersion).Fixed64(clientId).Signed(requestNumber).Signed(acknowledgedBelow);
            command.Origin?.Write(writer.Byte(From));
            Write(writer, command);
            return writer;
        }
    }

    /// <summary>Decodes a command from the log.</summary>
    /// <exception cref="FormatException">The input is malformed.</exception>
    public static CommandEnvelope Decode(ReadOnlyMemory<byte> bytes) =>
        ByteCodec.Decode(bytes, static (ref reader) =>
            new CommandEnvelope(reader.Fixed64(), reader.Signed(), reader.Signed(), ReadWithOrigin(ref reader))
        );

    /// <summary>Writes the caller, then the command.</summary>
    internal static void Write(ByteWriter writer, KvCommand command)
    {
        if (command.Caller is { IsMember: true })
        {
            writer.Byte(ByNode);
        }
        else if (command.Caller is { GuestOf: { } api })
        {
            writer.Byte(ByGuest).Byte((byte)api);
        }
        else if (command.Caller is { } caller)
        {
            writer.Byte(ByUser).Text(caller.User).Signed(caller.AuthRevision).Byte((byte)caller.Kind);
        }

        command.Write(writer);
    }

    /// <summary>Reads the caller, then the command.</summary>
    internal static KvCommand ReadCommand(ref ByteReader reader) => ReadCommand(ref reader, origin: null);

    private static KvCommand ReadWithOrigin(ref ByteReader reader) =>
        ReadCommand(ref reader, reader.Skip(From) ? Author.Read(ref reader) : null);

    private static KvCommand ReadCommand(ref ByteReader reader, Author? origin)
    {
        var caller = ReadCaller(ref reader);
        var command = CommandTable.ReadCommand(ref reader);
        return caller is null && origin is null ? command : command with { Caller = caller, Origin = origin };
    }

    private static Caller? ReadCaller(ref ByteReader reader)
    {
        if (reader.Skip(ByNode))
        {
            return Caller.Member;
        }

        if (reader.Skip(ByGuest))
        {
            return Caller.Guest(reader.Enum<ClientApi>());
        }

        if (!reader.Skip(ByUser))
        {
            return null;
        }

        var caller = new Caller(reader.Text(), reader.Signed()) { Kind = reader.Enum<CallerKind>() };
        return caller.IsMember ? throw ByteReader.Malformed("caller has no name") : caller;
    }
}
