using System.Buffers.Binary;
using System.Security.Cryptography;

namespace PaxosStore.Formats.Age;

/// <summary>The chunks after a header, and the key that encrypts them (c2sp.org/age, "Payload").</summary>
internal sealed class AgePayload(byte[] fileKey, byte[] salt) : IDisposable
{
    public const int SaltBytes = 16;
    public const int ChunkBytes = 64 << 10;
    public const int TagBytes = 16;
    public const int SealedBytes = ChunkBytes + TagBytes;

    private readonly ChaCha20Poly1305 _cipher = new(AgeHeader.Derive(fileKey, salt, "payload"));

    /// <summary>Encrypts a chunk in place. The span ends with room for the tag.</summary>
    public void Seal(Span<byte> chunk, long index, bool isLast) =>
        _cipher.Encrypt(GetNonce(index, isLast), chunk[..^TagBytes], chunk[..^TagBytes], chunk[^TagBytes..]);

    /// <summary>Decrypts a chunk in place.</summary>
    /// <exception cref="FormatException">The chunk is altered, or is not the one with this position.</exception>
    public void Open(Span<byte> chunk, long index, bool isLast)
    {
        try
        {
            _cipher.Decrypt(GetNonce(index, isLast), chunk[..^TagBytes], chunk[^TagBytes..], chunk[..^TagBytes]);
        }
        catch (AuthenticationTagMismatchException)
        {
            throw new FormatException($"it is truncated or altered near byte {index * SealedBytes}");
        }
    }

    public void Dispose() => _cipher.Dispose();

    private static byte[] GetNonce(long index, bool isLast)
    {
        var nonce = new byte[12];
        BinaryPrimitives.WriteInt64BigEndian(nonce.AsSpan(3), index);
        nonce[^1] = isLast ? (byte)1 : (byte)0;
        return nonce;
    }
}
