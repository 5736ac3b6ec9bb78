using System.Buffers.Binary;
using System.Text;

namespace PaxosStore.Testing;

/// <summary>
/// Implements ZooKeeper's wire encoding independently of the server, so that a shared bug cannot go unnoticed.
/// </summary>
public static class ZkWire
{
    /// <summary>
    /// Encodes fields by their type. Null is a null string, buffer or vector; a <see cref="ZkRequest"/> stands for its
    /// body.
    /// </summary>
    public static byte[] Encode(params object?[] fields)
    {
        var bytes = new List<byte>();
        foreach (var field in fields)
        {
            bytes.AddRange(Field(field));
        }

        return [.. bytes];
    }

    /// <summary>Encodes fields with a length prefix.</summary>
    public static byte[] Frame(params object?[] fields) => Field(Encode(fields));

    private static byte[] Field(object? field) =>
        field switch
        {
            null => Field(-1),
            bool flag => [flag ? (byte)1 : (byte)0],
            int number => [(byte)(number >> 24), (byte)(number >> 16), (byte)(number >> 8), (byte)number],
            long number => Encode((int)(number >> 32), (int)number),
            Enum value => Field(Convert.ToInt32(value)),
            string text => Field(Encoding.UTF8.GetBytes(text)),
            byte[] buffer => [.. Field(buffer.Length), .. buffer],
            ZkAcl acl => Encode(acl.Permissions, acl.Scheme, acl.Id),
            ZkRequest request => request.Body,
            object[] vector => [.. Field(vector.Length), .. Encode(vector)],
            _ => throw new ArgumentException($"ZooKeeper has no encoding for {field.GetType()}.", nameof(field)),
        };
}

/// <summary>Reads the fields of one frame, and throws if the frame ends too early.</summary>
internal sealed class ZkReader(byte[] frame)
{
    private int _position;

    internal int Left => frame.Length - _position;

    internal bool Bool() => Take(1)[0] != 0;

    internal int Int() => BinaryPrimitives.ReadInt32BigEndian(Take(4));

    internal long Long() => BinaryPrimitives.ReadInt64BigEndian(Take(8));

    internal byte[]? Buffer() => Int() is var length and not -1 ? Take(length).ToArray() : null;

    internal string? Text() => Buffer() is { } bytes ? Encoding.UTF8.GetString(bytes) : null;

    internal T[] Vector<T>(Func<T> item) => [.. Enumerable.Range(0, Int()).Select(_ => item())];

    internal string[] Names() => Vector(() => Text()!);

    internal ZkStat Stat() =>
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

    private ReadOnlySpan<byte> Take(int count)
    {
        if (count < 0 || count > Left)
        {
            throw new InvalidDataException(
                $"The frame {Convert.ToHexString(frame)} has no {count} bytes at {_position}."
            );
        }

        _position += count;
        return frame.AsSpan(_position - count, count);
    }
}
