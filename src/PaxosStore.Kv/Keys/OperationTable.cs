using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Keys;

/// <summary>Maps tags to operations and their results. A tag never changes its meaning.</summary>
internal static class OperationTable
{
    public static KvOp ReadOp(ref ByteReader reader) =>
        reader.Byte() switch
        {
            RangeOp.Tag => RangeOp.Read(ref reader),
            PutOp.Tag => PutOp.Read(ref reader),
            DeleteRangeOp.Tag => DeleteRangeOp.Read(ref reader),
            TxnOp.Tag => TxnOp.Read(ref reader),
            _ => throw ByteReader.Malformed("operation is unknown"),
        };

    public static KvOpResult ReadOpResult(ref ByteReader reader) =>
        reader.Byte() switch
        {
            RangeOp.Tag => RangeResult.Read(ref reader),
            PutOp.Tag => PutResult.Read(ref reader),
            DeleteRangeOp.Tag => DeleteRangeResult.Read(ref reader),
            TxnOp.Tag => TxnResult.Read(ref reader),
            _ => throw ByteReader.Malformed("operation is unknown"),
        };
}
