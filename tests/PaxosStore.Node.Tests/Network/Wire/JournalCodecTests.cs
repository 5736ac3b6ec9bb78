using Google.Protobuf;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Tests.Network.Wire;

/// <summary>The codec detects corrupt journal records.</summary>
public sealed class JournalCodecTests
{
    private static readonly byte[] Batch = JournalCodec.Encode(new JournalBatch([.. Samples.Records]));

    [Fact]
    public void Every_bit_flip_is_detected_or_harmless()
    {
        for (var bit = 0; bit < Batch.Length * 8; bit++)
        {
            var damaged = (byte[])Batch.Clone();
            damaged[bit / 8] ^= (byte)(1 << (bit % 8));
            AssertDetectedOrHarmless(damaged, $"bit {bit}");
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public void Every_single_byte_change_is_detected_or_harmless()
    {
        for (var at = 0; at < Batch.Length; at++)
        {
            for (var value = 0; value < 256; value++)
            {
                var damaged = (byte[])Batch.Clone();
                damaged[at] = (byte)value;
                AssertDetectedOrHarmless(damaged, $"byte {at} = {value}");
            }
        }
    }

    [Fact]
    public void A_torn_record_is_detected()
    {
        // Truncation at a record boundary looks like a shorter batch. The journal writes batches atomically, so that
        // case cannot occur.
        var records = Samples.Records.Count();
        var whole = Enumerable
            .Range(0, records + 1)
            .Select(n => JournalCodec.Encode(new JournalBatch([.. Samples.Records.Take(n)])).Length)
            .ToHashSet();
        for (var length = 0; length < Batch.Length; length++)
        {
            if (!whole.Contains(length))
            {
                Assert.Throws<JournalCorruptException>(() => JournalCodec.Decode(Batch.AsSpan(0, length)));
            }
        }
    }

    [Fact]
    public void A_checksum_mismatch_is_reported()
    {
        var damaged = (byte[])Batch.Clone();
        damaged[sizeof(int)] ^= 1;
        var error = Assert.Throws<JournalCorruptException>(() => JournalCodec.Decode(damaged));
        Assert.Contains("checksum", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void An_incomplete_record_is_rejected_despite_a_valid_checksum()
    {
        byte[][] entries =
        [
            [],
            new WireJournalEntry { Accept = new WireVote { Slot = 1 } }.ToByteArray(),
        ];
        foreach (var entry in entries)
        {
            Assert.Throws<JournalCorruptException>(() => JournalCodec.Decode(Wrap(entry)));
        }
    }

    [Fact]
    public void Unknown_fields_inside_a_record_are_ignored()
    {
        byte[] later = [.. new WireJournalEntry { Chosen = 5 }.ToByteArray(), 0x80, 0x7D, 0x01];
        Assert.Equal(new ChosenRecord(new Slot(5)), Assert.Single(JournalCodec.Decode(Wrap(later)).Records));
    }

    [Fact]
    public void The_checksum_is_Crc32C() => Assert.Equal(0xE3069283u, Crc32C.Compute("123456789"u8));

    [Fact]
    public void The_checksum_of_a_long_input_equals_that_of_its_small_parts()
    {
        var bytes = new byte[100_003];
        new Random(1).NextBytes(bytes);

        var inParts = bytes.Chunk(100).Aggregate(7u, (checksum, part) => Crc32C.Compute(part, checksum));

        Assert.Equal(inParts, Crc32C.Compute(bytes, 7));
    }

    private static byte[] Wrap(byte[] entry) =>
        [.. BitConverter.GetBytes(entry.Length), .. BitConverter.GetBytes(Crc32C.Compute(entry)), .. entry];

    private static void AssertDetectedOrHarmless(byte[] damaged, string what)
    {
        try
        {
            Assert.True(JournalCodec.Encode(JournalCodec.Decode(damaged)).AsSpan().SequenceEqual(Batch), what);
        }
        catch (JournalCorruptException)
        {
            // Detected.
        }
    }
}
