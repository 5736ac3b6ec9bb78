using System.Security.Cryptography;
using PaxosStore.Formats.Etcd;

namespace PaxosStore.Formats.Age;

/// <summary>Encrypts one file. It keeps the file key, so it can read that file back without an identity.</summary>
public sealed class AgeWriter
{
    private readonly byte[] _fileKey = RandomNumberGenerator.GetBytes(AgeHeader.FileKeyBytes);
    private readonly byte[] _header;

    /// <param name="recipients">At least one key.</param>
    public AgeWriter(IEnumerable<AgeRecipient> recipients)
        : this(recipients, static _ => []) { }

    /// <param name="recipients">At least one key.</param>
    /// <param name="annotate">Returns further stanzas for the file key.</param>
    internal AgeWriter(IEnumerable<AgeRecipient> recipients, Func<byte[], IEnumerable<AgeStanza>> annotate) =>
        _header = AgeHeader.Write(_fileKey, recipients, annotate(_fileKey));

    /// <summary>Returns the pieces of the encrypted file. Each is valid until the next is requested.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Encrypt(IEnumerable<ReadOnlyMemory<byte>> content)
    {
        var salt = RandomNumberGenerator.GetBytes(AgePayload.SaltBytes);
        yield return (byte[])[.. _header, .. salt];

        using var payload = new AgePayload(_fileKey, salt);
        var chunk = new byte[AgePayload.SealedBytes];
        var (index, filled) = (0L, 0);
        foreach (var piece in content)
        {
            for (var rest = piece; !rest.IsEmpty; )
            {
                // The last chunk is encrypted with a special flag, so a full chunk is sealed only once more data
                // follows.
                if (filled == AgePayload.ChunkBytes)
                {
                    payload.Seal(chunk, index++, isLast: false);
                    filled = 0;
                    yield return chunk;
                }

                var count = Math.Min(rest.Length, AgePayload.ChunkBytes - filled);
                rest[..count].CopyTo(chunk.AsMemory(filled));
                rest = rest[count..];
                filled += count;
            }
        }

        var last = chunk.AsMemory(0, filled + AgePayload.TagBytes);
        payload.Seal(last.Span, index, isLast: true);
        yield return last;
    }

    /// <summary>Opens the file that <see cref="Encrypt"/> has produced.</summary>
    /// <exception cref="FormatException">The file differs.</exception>
    public AgeReader Reopen(ReadAt read, long length)
    {
        var header = new byte[Math.Min(length, _header.Length)];
        read(0, header);
        return header.AsSpan().SequenceEqual(_header)
            ? new AgeReader(read, length, _fileKey, _header.Length)
            : throw new FormatException("its header differs from what was written");
    }
}
