using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv;

/// <summary>
/// The bytes of commands in the log and of messages between nodes. Every message begins with the version of the format.
/// Numbers and tags never change their meaning; golden bytes in the tests check them. Decoding is strict: anything that
/// the encoder would not have written causes a <see cref="FormatException"/>. Decoded byte strings are slices of the
/// input.
/// </summary>
public static class CommandCodec
{
    // The caller of a command, in front of its tag; so no command has these tags. Without either, the client showed no
    // credentials.
    private const byte ByUser = 32;
    private const byte ByNode = 33;

    /// <summary>Encodes a command for the log.</summary>
    /// <param name="clientId">Client session.</param>
    /// <param name="requestNumber">Number in the session, from 1, never used for another command.</param>
    /// <param name="acknowledgedBelow">The client will not ask again for requests below this number.</param>
    /// <param name="command">The command.</param>
    /// <exception cref="ArgumentException">Transactions nest too deep, or a text is not valid Unicode.</exception>
    public static byte[] Encode(ulong clientId, long requestNumber, long acknowledgedBelow, KvCommand command)
    {
        var writer = ByteCodec.Start(command.AddedBytes());
        writer.Fixed64(clientId).Signed(requestNumber).Signed(acknowledgedBelow);
        Write(writer, command);
        return writer.ToArray();
    }

    /// <summary>Decodes what <see cref="Encode(ulong, long, long, KvCommand)"/> made.</summary>
    /// <exception cref="FormatException">The bytes are anything else.</exception>
    public static CommandEnvelope Decode(ReadOnlyMemory<byte> bytes) =>
        ByteCodec.Decode(bytes, static (ref reader) =>
            new CommandEnvelope(reader.Fixed64(), reader.Signed(), reader.Signed(), ReadCommand(ref reader))
        );

    /// <summary>Writes the caller, then the command.</summary>
    internal static void Write(ByteWriter writer, KvCommand command)
    {
        if (command.Caller is { IsNode: true })
        {
            writer.Byte(ByNode);
        }
        else if (command.Caller is { } caller)
        {
            writer.Byte(ByUser).Text(caller.User).Signed(caller.AuthRevision);
        }

        command.Write(writer);
    }

    /// <summary>Reads what <see cref="Write"/> wrote.</summary>
    internal static KvCommand ReadCommand(ref ByteReader reader)
    {
        if (reader.Skip(ByNode))
        {
            return CommandTable.ReadCommand(ref reader) with { Caller = Caller.Node };
        }

        if (!reader.Skip(ByUser))
        {
            return CommandTable.ReadCommand(ref reader);
        }

        var caller = new Caller(reader.Text(), reader.Signed());
        return caller.IsNode
            ? throw ByteReader.Malformed("caller has no name")
            : CommandTable.ReadCommand(ref reader) with
            {
                Caller = caller,
            };
    }
}
