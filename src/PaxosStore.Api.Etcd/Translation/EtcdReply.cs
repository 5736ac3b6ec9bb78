using System.Buffers;
using Google.Protobuf;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Translation;

/// <summary>The result of a range, and the store's revision.</summary>
internal sealed record RevisionKeys(KeySelection Selection, long Revision);

/// <summary>
/// The reply of a unary call. One field of it may hold the store's records, or further such replies. That field is
/// encoded while the reply is sent, so no message with all values ever exists.
/// </summary>
/// <param name="head">A message with the fields before <see cref="Field"/>, or the whole reply.</param>
internal sealed class EtcdReply(IMessage head)
{
    private int _headLength;
    private long _length;

    /// <summary>Gets the number of the field with the <see cref="Records"/> or <see cref="Children"/>.</summary>
    public int Field { get; init; }

    public IReadOnlyList<KeyValue> Records { get; init; } = [];

    public IReadOnlyList<EtcdReply> Children { get; init; } = [];

    /// <summary>Gets a message of the same type with the fields after <see cref="Field"/>, or null.</summary>
    public IMessage? Tail { get; init; }

    /// <summary>Gets what the whole reply of a range encodes, or null for any other reply.</summary>
    public RevisionKeys? Keys { get; init; }

    /// <summary>Gets the values of all records, at any depth.</summary>
    public IEnumerable<StoredValue> Values => Records.Count + Children.Count == 0 ? [] : FindValues();

    /// <summary>Returns the length in protobuf. The index knows the length of each value, so it reads none.</summary>
    public long Measure(IReadBudget budget)
    {
        _headLength = head.CalculateSize();
        _length = _headLength + (Tail?.CalculateSize() ?? 0);
        for (var i = 0; i < Records.Count; i++)
        {
            budget.Charge(allocatedBytes: 0, IReadBudget.VisitBytes);
            _length += ProtobufWriter.GetBytesFieldSize(RecordWire.GetSize(Records[i]));
        }

        for (var i = 0; i < Children.Count; i++)
        {
            var length = Children[i].Measure(budget);
            _length += 1 + CodedOutputStream.ComputeInt64Size(length) + length;
        }

        return _length;
    }

    /// <summary>Writes protobuf. Call <see cref="Measure"/> first.</summary>
    public async ValueTask WriteAsync(ReplyStream output)
    {
        var tag = (byte)WireFormat.MakeTag(Field, WireFormat.WireType.LengthDelimited);

        // Reserve the whole length first, so that the buffer grows once instead of repeatedly for a large message.
        output.GetMemory(_headLength);
        head.WriteTo(output);
        for (var i = 0; i < Records.Count; i++)
        {
            if (output.IsFull)
            {
                await output.FlushAsync();
            }

            var writer = new ProtobufWriter(output);
            RecordWire.Write(ref writer, tag, Records[i]);
            writer.Commit();
        }

        for (var i = 0; i < Children.Count; i++)
        {
            var writer = new ProtobufWriter(output);
            writer.Byte(tag);
            writer.Varint((ulong)Children[i]._length);
            writer.Commit();
            await Children[i].WriteAsync(output);
        }

        Tail?.WriteTo(output);
    }

    /// <summary>Writes the JSON of the gateway.</summary>
    public async ValueTask WriteJsonAsync(ReplyStream output)
    {
        output.Write("{"u8);
        var hasFields = JsonWriter.WriteFields(output, head, hasFields: false);
        if (Records.Count + Children.Count > 0)
        {
            output.Write(hasFields ? ","u8 : []);
            await WriteJsonFieldAsync(output);
            hasFields = true;
        }

        if (Tail is not null)
        {
            JsonWriter.WriteFields(output, Tail, hasFields);
        }

        output.Write("}"u8);
    }

    private async ValueTask WriteJsonFieldAsync(ReplyStream output)
    {
        var field = head.Descriptor.FindFieldByNumber(Field);
        JsonWriter.WriteText(output, field.Name);
        output.Write(field.IsRepeated ? ":["u8 : ":"u8);
        for (var i = 0; i < Records.Count; i++)
        {
            if (output.IsFull)
            {
                await output.FlushAsync();
            }

            output.Write(i > 0 ? ","u8 : []);
            RecordWire.WriteJson(output, Records[i]);
        }

        for (var i = 0; i < Children.Count; i++)
        {
            output.Write(i > 0 ? ","u8 : []);
            await Children[i].WriteJsonAsync(output);
        }

        output.Write(field.IsRepeated ? "]"u8 : []);
    }

    private IEnumerable<StoredValue> FindValues()
    {
        foreach (var record in Records)
        {
            yield return record.Stored;
        }

        foreach (var value in Children.SelectMany(child => child.Values))
        {
            yield return value;
        }
    }
}
