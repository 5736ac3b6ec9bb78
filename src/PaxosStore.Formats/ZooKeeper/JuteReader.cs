using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Formats.ZooKeeper;

/// <summary>
/// Reads a frame in Jute, ZooKeeper's encoding. Numbers are big-endian, and a length of -1 means null. Methods throw a
/// <see cref="FormatException"/> if the frame is truncated or malformed.
/// </summary>
public sealed class JuteReader(ReadOnlyMemory<byte> frame)
{
    /// <summary>
    /// Replaces invalid UTF-8 with U+007F, which is illegal in paths. The default replacement, U+FFFD, takes three
    /// bytes and could triple the size of a command.
    /// </summary>
    private static readonly Encoding Utf8 = Encoding.GetEncoding(
        "utf-8",
        EncoderFallback.ExceptionFallback,
        new DecoderReplacementFallback("\u007F")
    );

    public int Remaining => frame.Length;

    public bool Bool() => Take(1).Span[0] != 0;

    public int Int() => BinaryPrimitives.ReadInt32BigEndian(Take(4).Span);

    public long Long() => BinaryPrimitives.ReadInt64BigEndian(Take(8).Span);

    /// <summary>Returns a slice of the frame.</summary>
    public ReadOnlyMemory<byte>? Buffer()
    {
        var length = Int();
        return length != -1 ? Take(length) : default(ReadOnlyMemory<byte>?);
    }

    public string? OptionalText() => Buffer() is { } bytes ? Utf8.GetString(bytes.Span) : null;

    public string Text() => OptionalText() ?? throw new FormatException("A required string is null.");

    /// <summary>Reads a vector. A null vector is returned as empty.</summary>
    public ImmutableArray<T> Vector<T>(Func<JuteReader, T> read)
    {
        var items = ImmutableArray.CreateBuilder<T>(1);
        for (var count = Int(); count > 0; count--)
        {
            items.Add(read(this));
        }

        return items.DrainToImmutable();
    }

    public ImmutableArray<string> Texts() => Vector(static reader => reader.Text());

    /// <summary>
    /// Reads an ACL. The ID of an <c>auth</c> entry may be null, because kazoo sends null for empty strings.
    /// </summary>
    public ImmutableArray<AclEntry> Acl() =>
        Vector(static reader =>
        {
            var rights = (ZnodeRights)reader.Int();
            var scheme = reader.OptionalText() ?? "";
            return new AclEntry(
                rights,
                new AclId(scheme, scheme == "auth" ? reader.OptionalText() ?? "" : reader.Text())
            );
        });

    public ZnodeStat Stat() =>
        new(
            Czxid: Long(),
            Mzxid: Long(),
            Ctime: Long(),
            Mtime: Long(),
            Version: Int(),
            Cversion: Int(),
            Aversion: Int(),
            EphemeralOwner: Long(),
            DataLength: Int(),
            NumChildren: Int(),
            Pzxid: Long()
        );

    private ReadOnlyMemory<byte> Take(int length)
    {
        if ((uint)length > (uint)frame.Length)
        {
            throw new FormatException("The frame is truncated.");
        }

        var taken = frame[..length];
        frame = frame[length..];
        return taken;
    }
}
