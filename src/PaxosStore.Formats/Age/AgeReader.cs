using System.Text;
using PaxosStore.Formats.Etcd;

namespace PaxosStore.Formats.Age;

/// <summary>Decrypts any part of a file, so that no disk gets its content in plaintext. It is thread-safe.</summary>
public sealed class AgeReader : IDisposable
{
    private const string Armor = "-----BEGIN AGE";
    private const int CachedChunks = 16;

    private readonly Lock _gate = new();
    private readonly (long Index, byte[]? Bytes)[] _cache = new (long, byte[]?)[CachedChunks];
    private readonly ReadAt _read;
    private readonly AgePayload _payload;
    private readonly long _start;
    private readonly long _chunks;

    internal AgeReader(ReadAt read, long length, byte[] fileKey, int headerBytes)
    {
        _read = read;
        FileKey = fileKey;
        _start = headerBytes + AgePayload.SaltBytes;
        _chunks = (length - _start + AgePayload.SealedBytes - 1) / AgePayload.SealedBytes;
        Length = length - _start - (_chunks * AgePayload.TagBytes);

        // Only an empty file may end with an empty chunk.
        if (_chunks < 1 || Length < 0 || (_chunks > 1 && Length <= (_chunks - 1) * AgePayload.ChunkBytes))
        {
            throw new FormatException("it is truncated or altered at its end");
        }

        var salt = new byte[AgePayload.SaltBytes];
        read(headerBytes, salt);
        _payload = new AgePayload(fileKey, salt);

        // Decrypt the last chunk now. Only the true last chunk has the final flag, so a truncated file fails at once.
        GetChunk(_chunks - 1);
    }

    /// <summary>Gets the size of the content in bytes.</summary>
    public long Length { get; }

    internal byte[] FileKey { get; }

    internal IReadOnlyList<AgeStanza> Stanzas { get; private init; } = [];

    /// <summary>Returns whether a file of <paramref name="length"/> bytes begins like an encrypted one.</summary>
    /// <exception cref="FormatException">The file is encrypted, but in age's ASCII armor.</exception>
    public static bool IsEncrypted(ReadAt read, long length)
    {
        var start = Encoding.Latin1.GetString(ReadStart(read, length, AgeHeader.Version.Length));
        return start.StartsWith(Armor, StringComparison.Ordinal)
            ? throw new FormatException("it is in ASCII armor, which 'age --decrypt' can remove")
            : start == AgeHeader.Version;
    }

    /// <summary>Opens a file. Returns null if it is not encrypted to one of the identities.</summary>
    /// <exception cref="FormatException">The file is truncated or altered.</exception>
    public static AgeReader? TryOpen(ReadAt read, long length, IReadOnlyList<AgeIdentity> identities)
    {
        var (fileKey, headerBytes, stanzas) = AgeHeader.Read(ReadStart(read, length, AgeHeader.MaxBytes), identities);
        return fileKey is null ? null : new AgeReader(read, length, fileKey, headerBytes) { Stanzas = stanzas };
    }

    /// <summary>Fills a span from the content.</summary>
    /// <exception cref="FormatException">The file is altered there, or too short.</exception>
    public void ReadAt(long offset, Span<byte> into)
    {
        if (offset < 0 || offset > Length - into.Length)
        {
            throw new FormatException("its content is too short");
        }

        lock (_gate)
        {
            while (!into.IsEmpty)
            {
                var (index, within) = Math.DivRem(offset, AgePayload.ChunkBytes);
                var count = Math.Min(into.Length, AgePayload.ChunkBytes - (int)within);
                GetChunk(index).AsSpan((int)within, count).CopyTo(into);
                into = into[count..];
                offset += count;
            }
        }
    }

    /// <inheritdoc/>
    public void Dispose() => _payload.Dispose();

    private static byte[] ReadStart(ReadAt read, long length, int maxBytes)
    {
        var start = new byte[Math.Min(length, maxBytes)];
        read(0, start);
        return start;
    }

    private byte[] GetChunk(long index)
    {
        ref var slot = ref _cache[index % CachedChunks];
        if (slot.Bytes is { } cached && slot.Index == index)
        {
            return cached;
        }

        var bytes = slot.Bytes ?? new byte[AgePayload.SealedBytes];
        var contentBytes = (int)Math.Min(AgePayload.ChunkBytes, Length - (index * AgePayload.ChunkBytes));
        var chunk = bytes.AsSpan(0, contentBytes + AgePayload.TagBytes);

        // A failure must not leave these bytes in the cache under the old index.
        slot = default;
        _read(_start + (index * AgePayload.SealedBytes), chunk);
        _payload.Open(chunk, index, isLast: index == _chunks - 1);
        slot = (index, bytes);
        return bytes;
    }
}
