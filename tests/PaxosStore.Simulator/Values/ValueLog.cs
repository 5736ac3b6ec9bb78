using System.Text;
using PaxosStore.Consensus;
using PaxosStore.Kv;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Simulator.Values;

/// <summary>
/// A chosen log of commands around large values. A state machine that keeps all values in memory applies it first, and
/// gives the results and the states that every member must have.
/// </summary>
internal sealed class ValueLog
{
    private const ulong Client = 7;

    private readonly SplitMix _random;
    private readonly int _keys;
    private readonly KvStateMachine _reference = new();
    private readonly List<(LogBatch Batch, byte[] Result, byte[] Digest)> _entries = [];
    private readonly Queue<KvCommand> _restore = [];
    private byte[]? _backup;

    public ValueLog(SplitMix random)
    {
        _random = random;
        _keys = Plan.Pick(random, 3, 12, 40);
        Append(new OpenClientSessionCommand());
    }

    public long LastSlot => _entries.Count;

    public LogBatch this[long slot] => _entries[(int)slot - 1].Batch;

    public static byte[] Encode(KvResult result) => ByteCodec.Encode(result.Write);

    public byte[] ResultAt(long slot) => _entries[(int)slot - 1].Result;

    public byte[] DigestAt(long slot) => _entries[(int)slot - 1].Digest;

    public void Append(KvCommand command)
    {
        var slot = LastSlot + 1;

        // Results stay cached for a while, and may outlive their versions.
        var encoded = CommandCodec.Encode(Client, slot, Math.Max(0, slot - 30), command);
        var batch = new LogBatch(slot, 1, TimeSpan.FromMilliseconds(slot), slot, [encoded]);
        var result = _reference.Apply(batch)[0].Result;
        _entries.Add((batch, Encode(result), _reference.View.ComputeDigest()));
    }

    public void AppendRandom() => Append(_random.Below(3) == 0 && _restore.TryDequeue(out var step) ? step : Draw());

    /// <summary>Writes a value, deletes it, and erases the history. Returns the value.</summary>
    public byte[] AppendErasedSecret()
    {
        var secret = DrawValue(LargeValue.MinBytes);
        Append(new WriteCommand(new PutOp("secret"u8.ToArray(), secret)));
        Append(new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey("secret"u8.ToArray())) { PreviousKvs = true }));
        Append(new EraseHistoryCommand());
        return secret;
    }

    private KvCommand Draw()
    {
        var key = Encoding.ASCII.GetBytes($"k{_random.Below(_keys)}");
        var view = _reference.View;
        return _random.Below(100) switch
        {
            < 55 => new WriteCommand(new PutOp(key, DrawValue()) { PreviousKv = _random.Below(4) == 0 }),
            < 60 => new WriteCommand(new PutOp(key, default) { IgnoreValue = true }),
            < 68 => new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(key)) { PreviousKvs = true }),
            < 76 => new WriteCommand(DrawTxn(key)),
            < 95 => new CompactCommand(view.Revision - _random.Below(8)),
            < 96 => new EraseHistoryCommand(),
            _ => DrawRestore(),
        };
    }

    private TxnOp DrawTxn(byte[] key)
    {
        var range = KeyRange.SingleKey(key);
        var present = _reference.View.Range(new RangeOp(range)).Kvs.FirstOrDefault()?.Value;
        var operand = _random.Below(2) == 0 ? present ?? default : DrawValue();
        var comparison = new Comparison(range, CompareTarget.Value, (CompareResult)_random.Below(4), 0, operand);
        var sorted = new RangeOp(KeyRange.Prefix("k"u8.ToArray())) { Target = SortTarget.Value, Limit = 2 };
        return new TxnOp([comparison], [new PutOp(key, DrawValue())], [sorted]);
    }

    /// <summary>Takes a backup at one call, and begins to restore it at the next.</summary>
    private KvCommand DrawRestore()
    {
        if (_backup is not { } backup || _restore.Count > 0)
        {
            _backup = [.. KvSnapshot.Write(_reference.View, 4_096).SelectMany(chunk => chunk.ToArray())];
            return new LeaseKeepAliveCommand([]);
        }

        using var reader = new KvSnapshotReader();
        reader.Add(backup);
        var image = new RestoreImage(
            reader.Complete(RestoreOptions.ForRunningCluster).View,
            _random.Next() | 1,
            isMigration: false
        );
        foreach (var piece in image.Pieces(1 + (int)(image.Offer.Length / 8)))
        {
            _restore.Enqueue(piece);
        }

        _restore.Enqueue(new RestoreCommitCommand(image.Offer.Id));
        return new RestoreBeginCommand(image.Offer);
    }

    private byte[] DrawValue() =>
        DrawValue(
            Plan.Pick(_random, 5, LargeValue.MinBytes - 1, LargeValue.MinBytes, 300, 400, 700, 1_024, 1_500, 5_000)
        );

    private byte[] DrawValue(int length) => [.. Enumerable.Range(0, length).Select(_ => (byte)_random.Next())];
}
