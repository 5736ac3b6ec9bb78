using CsCheck;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Kv.Tests;

public class CodecTests
{
    private static readonly KvCommand[] Others =
    [
        new CompactCommand(-5),
        new LeaseGrantCommand(long.MaxValue, long.MinValue),
        new LeaseRevokeCommand(1),
        new LeaseKeepAliveCommand([1, -1, 0]),
        new PublishMemberCommand(ulong.MaxValue, "n\u00e9\u6f22", ["http://a", ""]),
        new OpenClientSessionCommand(),
        new PublishMemberCommand(1, "n", []),
        new AlarmCommand(true, 0, AlarmKind.Corrupt),
        new AlarmCommand(false, ulong.MaxValue, AlarmKind.None),
    ];

    private static readonly Gen<KvCommand> AnyCommand = Gen.Frequency(
        (3, Gens.Command),
        (1, Gen.Int[0, Others.Length - 1].Select(i => Others[i]))
    );

    [Fact]
    public void Encoding_a_put_allocates_its_value_once()
    {
        var command = new WriteCommand(new PutOp(Bytes.Of("k"), new byte[1 << 20]));
        var before = GC.GetAllocatedBytesForCurrentThread();

        var encoded = CommandCodec.Encode(1, 1, 1, command);

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, encoded.Length, encoded.Length * 3 / 2);
    }

    [Fact]
    public void Commands_survive_the_round_trip() =>
        Gen.Select(Gen.ULong, Gen.Long, Gen.Long, AnyCommand)
            .Sample(
                (client, number, below, command) =>
                {
                    var bytes = CommandCodec.Encode(client, number, below, command);
                    var envelope = CommandCodec.Decode(bytes);
                    Assert.Equal(
                        (client, number, below),
                        (envelope.ClientId, envelope.RequestNumber, envelope.AcknowledgedBelow)
                    );
                    Assert.Equal(command.GetType(), envelope.Command.GetType());
                    Assert.Equal(bytes, CommandCodec.Encode(client, number, below, envelope.Command));
                },
                iter: Profile.Cases(3_000),
                threads: 2
            );

    [Fact]
    public void Decoding_preserves_every_field()
    {
        var range = new RangeOp(Bytes.Range("a", "b"))
        {
            Limit = 1,
            Revision = -2,
            Order = SortOrder.Descend,
            Target = SortTarget.Value,
            KeysOnly = true,
            CountOnly = true,
            MinModRevision = 3,
            MaxModRevision = 4,
            MinCreateRevision = 5,
            MaxCreateRevision = 6,
        };
        var read = (RangeOp)ByteCodec.Decode(ByteCodec.Encode(range.Write), OperationTable.ReadOp);
        Assert.Equal(range with { Range = default }, read with { Range = default });
        Assert.Equal("b", Bytes.Text(read.Range.End!.Value));
        foreach (var end in new ReadOnlyMemory<byte>?[] { null, ReadOnlyMemory<byte>.Empty })
        {
            var sent = new DeleteRangeOp(new KeyRange(Bytes.Of("a"), end)) { PreviousKvs = true };
            var delete = (DeleteRangeOp)ByteCodec.Decode(ByteCodec.Encode(sent.Write), OperationTable.ReadOp);
            Assert.Equal(
                (end is null, end?.Length, true),
                (delete.Range.End is null, delete.Range.End?.Length, delete.PreviousKvs)
            );
        }

        var put = (PutOp)
            ByteCodec.Decode(
                ByteCodec.Encode(new PutOp(Bytes.Of("k"), Bytes.Of("v")) { Lease = 7, IgnoreLease = true }.Write),
                OperationTable.ReadOp
            );
        Assert.Equal(("k", "v", 7L), (Bytes.Text(put.Key), Bytes.Text(put.Value), put.Lease));
        Assert.Equal((false, false, true), (put.PreviousKv, put.IgnoreValue, put.IgnoreLease));
        var txn = (TxnOp)
            ByteCodec.Decode(
                ByteCodec.Encode(
                    new TxnOp(
                        [
                            new Comparison(
                                KeyRange.SingleKey(Bytes.Of("k")),
                                CompareTarget.Lease,
                                CompareResult.NotEqual,
                                9,
                                Bytes.Of("x")
                            ),
                        ],
                        [range, put],
                        []
                    ).Write
                ),
                OperationTable.ReadOp
            );
        var condition = txn.Compare[0];
        Assert.Equal((CompareTarget.Lease, CompareResult.NotEqual), (condition.Target, condition.Result));
        Assert.Equal((9L, "x"), (condition.Number, Bytes.Text(condition.Value)));
        Assert.Equal((2, 0), (txn.Success.Length, txn.Failure.Length));
        var publish = (PublishMemberCommand)
            CommandCodec.Decode(CommandCodec.Encode(1, 2, 3, new PublishMemberCommand(4, "n", ["u", "w"]))).Command;
        Assert.Equal((4UL, "n"), (publish.MemberId, publish.Name));
        Assert.Equal(["u", "w"], publish.ClientUrls.ToArray());
        var alarm = new AlarmCommand(true, 4, AlarmKind.Corrupt);
        Assert.Equal(alarm, CommandCodec.Decode(CommandCodec.Encode(1, 2, 3, alarm)).Command);
    }

    [Fact]
    public void Results_and_events_survive_the_round_trip()
    {
        var machine = new StateMachineHarness();
        using var watcher = machine.State.Watches.Open(new WatchSpec(Bytes.AllKeys, 1));

        // Alarms may refuse most writes, so these events lie beyond every generated compaction.
        for (var i = 0; i < 50; i++)
        {
            machine.Put("k", $"{i}");
        }

        Gens.AnyCommand.Sample(
            command =>
            {
                var bytes = ByteCodec.Encode(machine.Run(command).Write);
                Assert.Equal(bytes, ByteCodec.Encode(ByteCodec.Decode(bytes, CommandTable.ReadResult).Write));
            },
            iter: Profile.Cases(2_000),
            threads: 1
        );
        using var fresh = machine.State.Watches.Open(
            new WatchSpec(Bytes.AllKeys, Math.Max(1, machine.View.CompactRevision))
        );
        var events = fresh.TryRead(int.MaxValue).Events;
        Assert.NotEmpty(events);
        Assert.Equal(
            Bytes.Hex(events),
            Bytes.Hex(
                ByteCodec.Decode(Convert.FromHexString(Bytes.Hex(events)), static (ref reader) =>
                    reader.List(KvEvent.Read)
                )
            )
        );
    }

    [Fact]
    public void Invalid_input_throws_only_FormatException()
    {
        Gen.Byte.Array[0, 60].Sample(AssertCanonicalOrRejected, iter: Profile.Cases(20_000), threads: 2);
        Gen.Select(AnyCommand, Gen.Int[0, 300], Gen.Byte, Gen.Int[0, 3])
            .Sample(
                (command, position, value, kind) =>
                {
                    AssertCanonicalOrRejected(Mutate(CommandCodec.Encode(1, 2, 3, command), position, value, kind));
                },
                iter: Profile.Cases(20_000),
                threads: 2
            );
    }

    private static byte[] Mutate(byte[] bytes, int position, byte value, int kind)
    {
        position %= bytes.Length;
        if (kind == 0)
        {
            return bytes[..position];
        }

        if (kind == 1)
        {
            return [.. bytes, value];
        }

        if (kind == 2)
        {
            return [.. bytes[..position], value, .. bytes[position..]];
        }

        bytes[position] = value;
        return bytes;
    }

    /// <summary>The decoder accepts only what the encoder writes, so that nothing has two encodings.</summary>
    private static void AssertCanonicalOrRejected(byte[] bytes)
    {
        Try(
            () => CommandCodec.Decode(bytes),
            e => CommandCodec.Encode(e.ClientId, e.RequestNumber, e.AcknowledgedBelow, e.Command),
            bytes
        );
        Try(
            () => ByteCodec.Decode(bytes, OperationTable.ReadOpResult),
            result => ByteCodec.Encode(result.Write),
            bytes
        );
    }

    private static void Try<T>(Func<T> decode, Func<T, byte[]> encode, byte[] bytes)
    {
        T decoded;
        try
        {
            decoded = decode();
        }
        catch (FormatException)
        {
            return;
        }

        Assert.Equal(bytes, encode(decoded));
    }

    [Fact]
    public void Every_truncation_of_a_command_is_rejected()
    {
        foreach (
            var command in Others.Append(new WriteCommand(new TxnOp([], [new PutOp(Bytes.Of("k"), Bytes.Of("v"))], [])))
        )
        {
            var bytes = CommandCodec.Encode(1, 2, 3, command);
            for (var length = 0; length < bytes.Length; length++)
            {
                Assert.Throws<FormatException>(() => CommandCodec.Decode(bytes.AsMemory(0, length)));
            }
        }
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Deeply_nested_operations_fail_to_encode_and_decode(bool success)
    {
        TxnOp Wrap(KvOp? op) => new([], op is not null && success ? [op] : [], op is not null && !success ? [op] : []);
        KvOp op = Wrap(null);
        for (var i = 1; i < ByteCodec.MaxNesting; i++)
        {
            op = Wrap(op);
        }

        var deepest = ByteCodec.Encode(op.Write);
        Assert.IsType<TxnOp>(ByteCodec.Decode(deepest, OperationTable.ReadOp));
        Assert.Throws<ArgumentException>(() => ByteCodec.Encode(Wrap(op).Write));
        byte[] deeper = success ? [deepest[0], 4, 0, 1, .. deepest[1..], 0] : [deepest[0], 4, 0, 0, 1, .. deepest[1..]];
        Assert.Contains(
            "nest",
            Assert.Throws<FormatException>(() => ByteCodec.Decode(deeper, OperationTable.ReadOp)).Message,
            StringComparison.Ordinal
        );
        var bytes = new byte[100_000];
        for (var i = 1; i + 2 < bytes.Length; i += 3)
        {
            bytes[i] = 4;
            bytes[i + 1] = 0;
            bytes[i + 2] = 1;
        }

        bytes[0] = ByteCodec.FormatVersion;
        Assert.Throws<FormatException>(() => ByteCodec.Decode(bytes, OperationTable.ReadOp));
    }

    [Fact]
    public void Deeply_nested_results_fail_to_encode_and_decode()
    {
        KvOpResult result = new TxnResult(true, []);
        for (var i = 1; i < ByteCodec.MaxNesting; i++)
        {
            result = new TxnResult(true, [result]);
        }

        var deepest = ByteCodec.Encode(result.Write);
        Assert.IsType<TxnResult>(ByteCodec.Decode(deepest, OperationTable.ReadOpResult));
        Assert.Throws<ArgumentException>(() => ByteCodec.Encode(new TxnResult(true, [result]).Write));
        byte[] deeper = [deepest[0], 4, 1, 1, .. deepest[1..]];
        Assert.Contains(
            "nest",
            Assert.Throws<FormatException>(() => ByteCodec.Decode(deeper, OperationTable.ReadOpResult)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void A_varint_must_be_canonical_and_fit_in_64_bits()
    {
        foreach (var number in new ulong[] { 0, 1, 0x7F, 0x80, ulong.MaxValue >> 1, ulong.MaxValue })
        {
            var writer = new ByteWriter(0);
            writer.Unsigned(number);
            var reader = new ByteReader(writer.ToArray());
            Assert.Equal(number, reader.Unsigned());
            reader.End();
        }

        byte[] nines = [0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF];
        foreach (var bytes in new byte[][] { [.. nines, 0x02], [.. nines, 0x81, 0x00], [0x80, 0x00], [.. nines], [] })
        {
            Assert.Throws<FormatException>(() => new ByteReader(bytes).Unsigned());
        }
    }

    [Fact]
    public void A_malformed_command_fails_the_whole_batch()
    {
        var machine = new StateMachineHarness();
        var good = CommandCodec.Encode(
            StateMachineHarness.Client,
            1,
            0,
            new WriteCommand(new PutOp(Bytes.Of("k"), default))
        );
        var batch = new LogBatch(2, 1, TimeSpan.Zero, 0, [good, new byte[] { 9 }]);
        Assert.Throws<FormatException>(() => machine.State.Apply(batch));
        Assert.Equal((1L, 1L), (machine.View.Revision, machine.View.AppliedSlot));
        Assert.Throws<InvalidOperationException>(() => machine.State.Apply(batch with { Slot = 3 }));
        machine.State.Apply(batch with { Commands = [good] });
        Assert.Equal(2, machine.View.Revision);
    }
}
