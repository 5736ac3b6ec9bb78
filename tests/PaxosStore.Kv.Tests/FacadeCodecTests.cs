namespace PaxosStore.Kv.Tests;

/// <summary>Covers what the golden bytes do not: refused messages, and a reply too large for any message.</summary>
public sealed class FacadeCodecTests
{
    private static readonly PutOp Put = new(Bytes.Of("k"), Bytes.Of("v"));

    [Fact]
    public void A_read_that_writes_can_be_neither_made_nor_decoded()
    {
        Assert.Throws<ArgumentException>(() => new FacadeRead(1, Put, ReadConsistency.Serializable));
        Assert.Throws<ArgumentException>(() =>
            new FacadeRead(1, new TxnOp([], [], [Put]), ReadConsistency.Serializable)
        );

        // A read ends with its operation.
        var range = new RangeOp(KeyRange.SingleKey(Bytes.Of("k")));
        var read = FacadeCodec.Encode(new FacadeRead(1, range, ReadConsistency.Serializable));
        byte[] writes =
        [
            .. read[..^(CommandCodec.Encode(range.Write).Length - 1)],
            .. CommandCodec.Encode(Put.Write)[1..],
        ];
        Assert.Contains(
            "a read writes",
            Assert.Throws<FormatException>(() => FacadeCodec.DecodeRequest(writes)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void What_is_watched_comes_over_whole()
    {
        WatchSpec[] specs =
        [
            new(Bytes.Range("a", "b"), 7),
            new(KeyRange.SingleKey(Bytes.Of("a")), 0, IncludePuts: false),
            new(Bytes.Everything, 1, IncludeDeletes: false),
            new(Bytes.Everything, 1) { Progress = true },
        ];
        foreach (var spec in specs)
        {
            var read = Assert.IsType<FacadeWatch>(
                FacadeCodec.DecodeRequest(FacadeCodec.Encode(new FacadeWatch(3, spec) { AsNode = true }))
            );
            Assert.Equal((3, true), (read.Id, read.AsNode));
            Assert.Equal(Text(spec), Text(read.Spec));
        }

        static string Text(WatchSpec spec)
        {
            var (start, end) = spec.Range;
            return $"{Bytes.Text(start)} {(end is null ? "alone" : Bytes.Text(end.Value))} "
                + $"{spec with { Range = default }}";
        }
    }

    [Fact]
    public void Of_a_reply_too_large_for_a_message_only_that_is_told()
    {
        var kv = new KeyValue(Bytes.Of("k"), new byte[FacadeCodec.MaxReplyBytes - 100], 2, 2, 1, 0);
        Assert.IsType<FacadeResult>(Sent(kv));
        Assert.Equal(
            new FacadeFailure(5, KvErrorCode.RequestTooLarge, KvOutcome.Unknown),
            Sent(kv with { Value = new byte[FacadeCodec.MaxReplyBytes] })
        );

        static FacadeReply Sent(KeyValue kv) =>
            FacadeCodec.DecodeReply(
                FacadeCodec.Encode(
                    new FacadeResult(5, new WriteResult(new RangeResult([kv], false, 1)) { Revision = 2, Term = 1 })
                )
            );
    }
}
