using System.Buffers;
using System.Buffers.Binary;
using System.IO.Compression;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Node.Disk.History;

/// <summary>One compressed part of a block.</summary>
/// <param name="Offset">Its position in the file.</param>
/// <param name="Bytes">Its length in the file.</param>
/// <param name="RawBytes">Its length after decompression.</param>
/// <param name="Checksum">The CRC-32C of the compressed bytes.</param>
internal readonly record struct BlockSection(long Offset, int Bytes, int RawBytes, uint Checksum)
{
    public bool IsIntact(Stream file) => Read(file, decompress: false) is not null;

    /// <summary>Returns the content, or null if it is damaged.</summary>
    public byte[]? Read(Stream file, bool decompress = true)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(Bytes);
        try
        {
            var packed = buffer.AsSpan(0, Bytes);
            file.Position = Offset;
            if (
                file.ReadAtLeast(packed, Bytes, throwOnEndOfStream: false) < Bytes
                || Crc32C.Compute(packed) != Checksum
            )
            {
                return null;
            }

            var raw = GC.AllocateUninitializedArray<byte>(decompress ? RawBytes : 0);
            return raw.Length == 0 || (BrotliDecoder.TryDecompress(packed, raw, out var length) && length == RawBytes)
                ? raw
                : null;
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }
}

/// <summary>
/// A block in a file: the length and the CRC-32C of its header, the header, then the events and the values, each
/// compressed with Brotli. A file holds consecutive blocks and nothing else.
/// </summary>
internal readonly record struct BlockFrame(long Offset, BlockSummary Summary, BlockSection Events, BlockSection Values)
{
    private const int PrefixBytes = 8;
    private const int MaxHeaderBytes = 1024;
    private const int Quality = 1;
    private const int WindowBits = 20;

    public long End => Values.Offset + Values.Bytes;

    /// <summary>Appends a block to a file.</summary>
    public static BlockFrame Write(Stream file, HistoryBlock block)
    {
        var rawEvents = block.ReadEvents().Span;
        var rawValues = block.ReadValues().Span;
        var maxBytes =
            BrotliEncoder.GetMaxCompressedLength(rawEvents.Length)
            + BrotliEncoder.GetMaxCompressedLength(rawValues.Length);
        var buffer = ArrayPool<byte>.Shared.Rent(maxBytes);
        try
        {
            var events = Compress(rawEvents, buffer);
            var values = Compress(rawValues, buffer.AsSpan(events.Bytes));
            var header = EncodeHeader(block.Summary, events, values);
            var offset = file.Position;
            file.Write(header);
            file.Write(buffer, 0, events.Bytes + values.Bytes);
            return Place(offset, header.Length, block.Summary, events, values);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Appends a block without events to a run, so that the file ends with a whole sector.</summary>
    public static BlockFrame WritePadding(Stream file, FileRun run, int sectorBytes)
    {
        var summary = BlockSummary.WithoutEvents(run.Revisions with { After = run.Revisions.Through }, run.LogTime);
        var offset = file.Position;
        var headerEnd = offset + EncodeHeader(summary, default, default).Length;
        var zeros = new byte[sectorBytes - (headerEnd % sectorBytes)];
        var values = new BlockSection(0, zeros.Length, RawBytes: 0, Crc32C.Compute(zeros));
        var header = EncodeHeader(summary, default, values);
        file.Write([.. header, .. zeros]);
        return Place(offset, header.Length, summary, default, values);
    }

    /// <summary>
    /// Reads the headers in a part of a file, up to the first one that is damaged or whose block is cut off.
    /// </summary>
    public static IEnumerable<BlockFrame> ReadAll(Stream file, long offset, long end)
    {
        var buffer = new byte[PrefixBytes + MaxHeaderBytes];
        while (offset < end && Read(file, offset, buffer) is { } frame && frame.End <= end)
        {
            yield return frame;
            offset = frame.End;
        }
    }

    private static BlockFrame? Read(Stream file, long offset, byte[] buffer)
    {
        file.Position = offset;
        var available = file.ReadAtLeast(buffer, buffer.Length, throwOnEndOfStream: false) - PrefixBytes;
        var length = BinaryPrimitives.ReadInt32LittleEndian(buffer);
        if (
            length <= 0
            || length > available
            || Crc32C.Compute(buffer.AsSpan(PrefixBytes, length))
                != BinaryPrimitives.ReadUInt32LittleEndian(buffer.AsSpan(4))
        )
        {
            return null;
        }

        using var reader = new BinaryReader(new MemoryStream(buffer, PrefixBytes, length));
        var summary = new BlockSummary(
            new RevisionRange(reader.ReadInt64(), reader.ReadInt64()),
            FirstRevision: reader.ReadInt64(),
            LastRevision: reader.ReadInt64(),
            MinUnixMs: reader.ReadInt64(),
            MaxUnixMs: reader.ReadInt64(),
            new KeyRange(reader.ReadBytes(reader.ReadByte()), reader.ReadBytes(reader.ReadByte())),
            new TimeSpan(reader.ReadInt64())
        )
        {
            MainAuthor = reader.ReadBoolean()
                ? new MainAuthor(reader.ReadString(), reader.ReadInt32(), reader.ReadBoolean(), reader.ReadBoolean())
                : null,
        };
        var frame = Place(offset, PrefixBytes + length, summary, ReadSection(), ReadSection());
        return frame is { Events: { Bytes: >= 0, RawBytes: >= 0 }, Values: { Bytes: >= 0, RawBytes: >= 0 } }
            ? frame
            : null;

        BlockSection ReadSection() => new(0, reader.ReadInt32(), reader.ReadInt32(), reader.ReadUInt32());
    }

    private static BlockFrame Place(
        long offset,
        int headerBytes,
        BlockSummary summary,
        BlockSection events,
        BlockSection values
    ) =>
        new(
            offset,
            summary,
            events with
            {
                Offset = offset + headerBytes,
            },
            values with
            {
                Offset = offset + headerBytes + events.Bytes,
            }
        );

    private static BlockSection Compress(ReadOnlySpan<byte> raw, Span<byte> into)
    {
        var length = 0;
        return raw.IsEmpty || BrotliEncoder.TryCompress(raw, into, out length, Quality, WindowBits)
            ? new BlockSection(0, length, raw.Length, Crc32C.Compute(into[..length]))
            : throw new IOException("a block of the history can't be compressed");
    }

    private static byte[] EncodeHeader(BlockSummary summary, BlockSection events, BlockSection values)
    {
        using var stream = new MemoryStream();
        using var writer = new BinaryWriter(stream);
        writer.Write(stackalloc byte[PrefixBytes]);
        writer.Write(summary.Revisions.After);
        writer.Write(summary.Revisions.Through);
        writer.Write(summary.FirstRevision);
        writer.Write(summary.LastRevision);
        writer.Write(summary.MinUnixMs);
        writer.Write(summary.MaxUnixMs);
        foreach (var key in (ReadOnlySpan<ReadOnlyMemory<byte>>)[summary.Keys.Start, summary.Keys.End!.Value])
        {
            writer.Write(checked((byte)key.Length));
            writer.Write(key.Span);
        }

        writer.Write(summary.LogTime.Ticks);
        writer.Write(summary.MainAuthor is not null);
        if (summary.MainAuthor is { } author)
        {
            writer.Write(author.Name);
            writer.Write(author.Bytes);
            writer.Write(author.IsAlone);
            writer.Write(author.HasLostValues);
        }

        foreach (var section in (ReadOnlySpan<BlockSection>)[events, values])
        {
            writer.Write(section.Bytes);
            writer.Write(section.RawBytes);
            writer.Write(section.Checksum);
        }

        var header = stream.ToArray();
        BinaryPrimitives.WriteInt32LittleEndian(header, header.Length - PrefixBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(4), Crc32C.Compute(header.AsSpan(PrefixBytes)));
        return header;
    }
}
