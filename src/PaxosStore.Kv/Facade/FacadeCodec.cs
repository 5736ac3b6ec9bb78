namespace PaxosStore.Kv;

/// <summary>The bytes of the facade's messages, in the format of <see cref="CommandCodec"/>.</summary>
public static class FacadeCodec
{
    /// <summary>
    /// Largest reply in bytes. It stays well below the largest frame of Akka.Remote, which drops anything larger.
    /// </summary>
    public const int MaxReplyBytes = 6 << 20;

    private const byte Execute = 1;
    private const byte Read = 2;
    private const byte Watch = 3;
    private const byte WatchNext = 4;
    private const byte WatchCancel = 5;

    private const byte Result = 1;
    private const byte Failure = 2;
    private const byte Events = 3;

    /// <summary>Encodes a request.</summary>
    /// <exception cref="ArgumentException">Transactions nest too deep, or a text is not valid Unicode.</exception>
    public static byte[] Encode(FacadeRequest request) =>
        CommandCodec.Encode(writer =>
        {
            writer.Signed(request.Id).Flag(request.AsNode);
            switch (request)
            {
                case FacadeExecute r:
                    CommandCodec.Write(writer.Byte(Execute), r.Command);
                    break;
                case FacadeRead r:
                    r.Op.Write(writer.Byte(Read).Byte((byte)r.Consistency));
                    break;
                case FacadeWatch { Spec: var s }:
                    writer
                        .Byte(Watch)
                        .Range(s.Range)
                        .Signed(s.StartRevision)
                        .Flags(s.IncludePuts, s.IncludeDeletes, s.Progress);
                    break;
                case FacadeWatchNext:
                    writer.Byte(WatchNext);
                    break;
                case FacadeWatchCancel:
                    writer.Byte(WatchCancel);
                    break;
                default:
                    throw new ArgumentException($"{request.GetType().Name} has no bytes", nameof(request));
            }
        });

    /// <summary>Decodes what <see cref="Encode(FacadeRequest)"/> made.</summary>
    /// <exception cref="FormatException">The bytes are anything else.</exception>
    public static FacadeRequest DecodeRequest(ReadOnlyMemory<byte> bytes) =>
        CommandCodec.Decode(bytes, static (ref reader) =>
        {
            var id = reader.Signed();
            var asNode = reader.Flag();
            FacadeRequest request = reader.Byte() switch
            {
                Execute => new FacadeExecute(id, CommandCodec.ReadCommand(ref reader)),
                Read => ReadRead(id, ref reader),
                Watch => new FacadeWatch(id, ReadSpec(ref reader)),
                WatchNext => new FacadeWatchNext(id),
                WatchCancel => new FacadeWatchCancel(id),
                _ => throw ByteReader.Malformed("request to the facade is unknown"),
            };
            return request with { AsNode = asNode };
        });

    /// <summary>Encodes a reply. If it is too large, the result is a failure that says so.</summary>
    public static byte[] Encode(FacadeReply reply)
    {
        var bytes = CommandCodec.Encode(writer => Write(writer.Signed(reply.Id), reply));
        return bytes.Length <= MaxReplyBytes
            ? bytes
            : Encode(new FacadeFailure(reply.Id, KvErrorCode.RequestTooLarge, KvOutcome.Unknown));
    }

    /// <summary>Decodes what <see cref="Encode(FacadeReply)"/> made.</summary>
    /// <exception cref="FormatException">The bytes are anything else.</exception>
    public static FacadeReply DecodeReply(ReadOnlyMemory<byte> bytes) =>
        CommandCodec.Decode<FacadeReply>(bytes, static (ref reader) =>
        {
            var id = reader.Signed();
            return reader.Byte() switch
            {
                Result => new FacadeResult(id, CommandTable.ReadResult(ref reader)),
                Failure => new FacadeFailure(id, reader.Enum<KvErrorCode>(), reader.Enum<KvOutcome>(), reader.Signed()),
                Events => new FacadeEvents(id, reader.Signed(), reader.Signed(), reader.List(KvEvent.Read)),
                _ => throw ByteReader.Malformed("reply of the facade is unknown"),
            };
        });

    private static void Write(ByteWriter writer, FacadeReply reply)
    {
        switch (reply)
        {
            case FacadeResult r:
                r.Result.Write(writer.Byte(Result));
                break;
            case FacadeFailure r:
                writer.Byte(Failure).Byte((byte)r.Code).Byte((byte)r.Outcome).Signed(r.CompactRevision);
                break;
            case FacadeEvents r:
                writer
                    .Byte(Events)
                    .Signed(r.After)
                    .Signed(r.Revision)
                    .List([.. r.Events], static (w, happened) => happened.Write(w));
                break;
            default:
                throw new ArgumentException($"{reply.GetType().Name} has no bytes", nameof(reply));
        }
    }

    private static FacadeRead ReadRead(long id, ref ByteReader reader)
    {
        var consistency = reader.Enum<ReadConsistency>();
        var op = CommandTable.ReadOp(ref reader);
        return op.Writes ? throw ByteReader.Malformed("a read writes") : new FacadeRead(id, op, consistency);
    }

    private static WatchSpec ReadSpec(ref ByteReader reader)
    {
        var range = reader.Range();
        var start = reader.Signed();
        var flags = reader.Flags(3);
        return new WatchSpec(range, start, (flags & 1) != 0, (flags & 2) != 0) { Progress = (flags & 4) != 0 };
    }
}
