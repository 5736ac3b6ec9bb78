using System.Buffers.Binary;
using System.Collections.Immutable;
using System.Text;
using PaxosStore.Kv;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>
/// Reads a frame in Jute, ZooKeeper's encoding: big-endian numbers, and lengths with −1 for null. Each method throws a
/// <see cref="FormatException"/> when the frame does not hold what it reads.
/// </summary>
internal sealed class JuteReader(ReadOnlyMemory<byte> frame)
{
    /// <summary>
    /// An invalid byte becomes one byte that no path may hold. The usual U+FFFD has three, and would triple the size of
    /// a command.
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
    public ReadOnlyMemory<byte>? Buffer() =>
        Int() is not -1 and var length ? Take(length) : default(ReadOnlyMemory<byte>?);

    public string? OptionalText() => Buffer() is { } bytes ? Utf8.GetString(bytes.Span) : null;

    public string Text() => OptionalText() ?? throw new FormatException("a text is null");

    /// <summary>A null vector counts as empty.</summary>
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

    /// <summary>kazoo sends null for an empty text, and the id of an <c>auth</c> entry is usually empty.</summary>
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

    public ZnodeStat Stat() => new(Long(), Long(), Long(), Long(), Int(), Int(), Int(), Long(), Int(), Int(), Long());

    private ReadOnlyMemory<byte> Take(int length)
    {
        if ((uint)length > (uint)frame.Length)
        {
            throw new FormatException("the frame ends too early");
        }

        var taken = frame[..length];
        frame = frame[length..];
        return taken;
    }
}
