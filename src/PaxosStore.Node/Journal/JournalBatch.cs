using System.Buffers;
using System.Collections.Immutable;
using Akka.Actor;
using Akka.Util;
using Google.Protobuf;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Journal;

/// <summary>One event of the acceptor's journal: the records of one group commit, in order.</summary>
internal sealed record JournalBatch(ImmutableArray<JournalRecord> Records) : ISurrogated
{
    /// <summary>With <c>serialize-messages</c>, Akka.Persistence sends the result of each write through JSON.</summary>
    public ISurrogate ToSurrogate(ActorSystem system) =>
        new Surrogate(Convert.ToBase64String(JournalCodec.Encode(this)));

    private sealed record Surrogate(string Base64) : ISurrogate
    {
        public ISurrogated FromSurrogate(ActorSystem system) => JournalCodec.Decode(Convert.FromBase64String(Base64));
    }
}

/// <summary>
/// The owner of a journal. It is the journal's first record and is written again whenever the journal is truncated. A
/// member refuses another member's journal.
/// </summary>
/// <param name="ClusterId">Id of the cluster.</param>
/// <param name="MemberId">Id of the member.</param>
/// <param name="Name">Name of the member when it wrote the record.</param>
/// <param name="DirectoryId">Id of the member's directory.</param>
/// <param name="JournalId">Distinguishes the journal from other journals in a database.</param>
internal sealed record IdentityRecord(
    ulong ClusterId,
    ulong MemberId,
    string Name,
    ulong DirectoryId = 0,
    ulong JournalId = 0
) : JournalRecord;

/// <summary>A journal record fails its checksum or can't be decoded: the storage is damaged.</summary>
internal sealed class JournalCorruptException(string message) : Exception(message);

/// <summary>Encodes journal batches. Every record has a CRC-32C, which decoding verifies.</summary>
internal static class JournalCodec
{
    private static readonly MessageParser<WireJournalBatch> Batches = WireJournalBatch.Parser.WithDiscardUnknownFields(
        true
    );

    public static byte[] Encode(JournalBatch batch)
    {
        var wire = new WireJournalBatch();
        WireJournalEntry[] entries = [.. batch.Records.Select(ToWire)];
        var buffer = ArrayPool<byte>.Shared.Rent(entries.Sum(e => e.CalculateSize()));
        try
        {
            var rest = buffer.AsMemory();
            foreach (var entry in entries)
            {
                var bytes = rest[..entry.CalculateSize()];
                entry.WriteTo(bytes.Span);
                wire.Records.Add(
                    new WireJournalRecord
                    {
                        Entry = UnsafeByteOperations.UnsafeWrap(bytes),
                        Checksum = Crc32C.Compute(bytes.Span),
                    }
                );
                rest = rest[bytes.Length..];
            }

            return wire.ToByteArray();
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <exception cref="JournalCorruptException">A checksum or the structure is wrong.</exception>
    public static JournalBatch Decode(ReadOnlySpan<byte> bytes)
    {
        try
        {
            // A damaged tag could turn a whole record into an unknown field, so reject unknown fields outside the
            // checksummed entries.
            var wire = Batches.ParseFrom(bytes);
            if (wire.CalculateSize() != bytes.Length)
            {
                throw new JournalCorruptException("a journal event contains unknown fields");
            }

            var records = ImmutableArray.CreateBuilder<JournalRecord>(wire.Records.Count);
            foreach (var record in wire.Records)
            {
                if (Crc32C.Compute(record.Entry.Span) != record.Checksum)
                {
                    throw new JournalCorruptException("a journal record fails its checksum");
                }

                records.Add(FromWire(WireJournalEntry.Parser.ParseFrom(record.Entry)));
            }

            return new JournalBatch(records.MoveToImmutable());
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or InvalidDataException)
        {
            throw new JournalCorruptException($"a journal event cannot be read: {e.Message}");
        }
    }

    private static WireJournalEntry ToWire(JournalRecord record) =>
        record switch
        {
            PromiseRecord r => new WireJournalEntry { Promise = WireCodec.ToWire(r.Ballot) },
            AcceptRecord r => new WireJournalEntry
            {
                Accept = WireCodec.ToWire(new AcceptedEntry(r.Slot, r.Ballot, r.Value)),
            },
            LearnRecord r => new WireJournalEntry
            {
                Learn = new WireVote { Slot = r.Slot.Number, Value = WireCodec.ToWire(r.Value) },
            },
            ChosenRecord r => new WireJournalEntry { Chosen = r.Chosen.Number },
            IdentityRecord r => new WireJournalEntry
            {
                Identity = new WireIdentity
                {
                    Cluster = r.ClusterId,
                    Member = r.MemberId,
                    Name = r.Name,
                    Directory = r.DirectoryId,
                    Journal = r.JournalId,
                },
            },
            BaseRecord r => new WireJournalEntry
            {
                Base = new WireBaseRecord
                {
                    Base = WireCodec.ToWire(r.Base),
                    Promised = WireCodec.ToWire(r.Promised),
                    Chosen = r.Chosen.Number,
                },
            },
            PeerPositionRecord r => new WireJournalEntry
            {
                PeerPosition = new WirePeerPosition
                {
                    Member = r.Member.Value,
                    Run = r.Run,
                    Position = r.Position,
                },
            },
            _ => throw new ArgumentException(
                $"{record.GetType().Name} cannot be written to the journal.",
                nameof(record)
            ),
        };

    private static JournalRecord FromWire(WireJournalEntry entry) =>
        entry.BodyCase switch
        {
            WireJournalEntry.BodyOneofCase.Promise => new PromiseRecord(WireCodec.FromWire(entry.Promise)),
            WireJournalEntry.BodyOneofCase.Accept => Accept(WireCodec.FromWire(entry.Accept)),
            WireJournalEntry.BodyOneofCase.Learn => new LearnRecord(
                new Slot(entry.Learn.Slot),
                WireCodec.FromWire(entry.Learn.Value)
            ),
            WireJournalEntry.BodyOneofCase.Chosen => new ChosenRecord(new Slot(entry.Chosen)),
            WireJournalEntry.BodyOneofCase.Identity => new IdentityRecord(
                entry.Identity.Cluster,
                entry.Identity.Member,
                entry.Identity.Name,
                entry.Identity.Directory,
                entry.Identity.Journal
            ),
            WireJournalEntry.BodyOneofCase.Base => new BaseRecord(
                WireCodec.FromWire(entry.Base.Base),
                WireCodec.FromWire(entry.Base.Promised),
                new Slot(entry.Base.Chosen)
            ),
            WireJournalEntry.BodyOneofCase.PeerPosition => new PeerPositionRecord(
                new MemberId(entry.PeerPosition.Member),
                entry.PeerPosition.Run,
                entry.PeerPosition.Position
            ),
            _ => throw new JournalCorruptException("a journal record has a type that this version does not support"),
        };

    private static AcceptRecord Accept(AcceptedEntry e) => new(e.Slot, e.Ballot, e.Value);
}
