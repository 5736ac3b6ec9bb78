using System.Text;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Kv.Tests;

/// <summary>
/// A state machine with one client that numbers its commands. Each command gets its own batch by default.
/// </summary>
internal sealed class StateMachineHarness
{
    public const ulong Client = 7;
    private readonly List<LogBatch>? _log;
    private long _slot;
    private long _number;

    /// <param name="log">Receives every applied batch.</param>
    public StateMachineHarness(List<LogBatch>? log = null)
    {
        _log = log;
        Apply(CommandCodec.Encode(Client, 0, 0, new OpenClientSessionCommand()));
    }

    private StateMachineHarness(StateMachineHarness other, KvStateMachine state)
    {
        State = state;
        Time = other.Time;
        _slot = other._slot;
        _number = other._number;
    }

    public KvStateMachine State { get; } = new() { Files = new MemoryValues() };

    public KvView View => State.View;

    public long ClockOffsetMs { get; set; } = 1_000;

    public TimeSpan Time { get; set; }

    public long NextSlot => _slot + 1;

    /// <summary>Creates a harness in which Consul's commands see all keys.</summary>
    public static StateMachineHarness WithSharedKeys()
    {
        var machine = new StateMachineHarness();
        machine.Run(new ConsulRootCommand(""));
        return machine;
    }

    /// <summary>Returns a copy that continues from the same slot and request number on another state machine.</summary>
    public StateMachineHarness On(KvStateMachine state) => new(this, state);

    public KvResult Run(KvCommand command) => RunBatch([command])[0].Result;

    /// <summary>Returns the reason why the command was refused, or <see cref="KvErrorCode.None"/>.</summary>
    public KvErrorCode Try(KvCommand command) => (Run(command) as RefusedResult)?.Code ?? KvErrorCode.None;

    /// <summary>Runs up to 10,000 numbered commands, and returns the error of the first that is refused.</summary>
    public KvErrorCode RunUntilRefused(Func<int, KvCommand> next) =>
        Enumerable.Range(0, 10_000).Select(i => Try(next(i))).FirstOrDefault(error => error != KvErrorCode.None);

    /// <summary>Runs the commands in one batch, and the deferred ones in further batches.</summary>
    public IReadOnlyList<AppliedCommand> RunAll(IReadOnlyList<KvCommand> commands)
    {
        var applied = RunBatch(commands);
        var deferred = commands.Where((_, i) => applied[i].IsDeferred).ToList();
        var later = new Queue<AppliedCommand>(deferred.Count > 0 ? RunAll(deferred) : []);
        return [.. applied.Select(command => command.IsDeferred ? later.Dequeue() : command)];
    }

    public IReadOnlyList<AppliedCommand> RunBatch(IReadOnlyList<KvCommand> commands)
    {
        var encoded = new ReadOnlyMemory<byte>[commands.Count];
        for (var i = 0; i < encoded.Length; i++)
        {
            var number = ++_number;
            encoded[i] = CommandCodec.Encode(Client, number, number - 10, commands[i]);
        }

        return Apply(encoded);
    }

    /// <summary>
    /// Resends the most recent request numbers. The command is irrelevant, because a retry is not applied.
    /// </summary>
    public IReadOnlyList<AppliedCommand> Repeat(int requests)
    {
        var first = Math.Max(1, _number - requests + 1);
        var retries = new List<ReadOnlyMemory<byte>>();
        for (var number = first; number <= _number; number++)
        {
            retries.Add(CommandCodec.Encode(Client, number, 0, new LeaseGrantCommand(0, 1)));
        }

        return Apply([.. retries]);
    }

    public IReadOnlyList<AppliedCommand> Apply(params ReadOnlyMemory<byte>[] commands)
    {
        var batch = new LogBatch(++_slot, 1, Time, ClockOffsetMs + _slot, commands);
        _log?.Add(batch);
        return State.Apply(batch);
    }

    /// <summary>Sets the limits and the retention of a cluster of one member.</summary>
    public void Configure(long quotaBytes, Retention retention, long memoryBytes = 0)
    {
        Run(
            new PublishSettingsCommand(
                1,
                new PublishedSettings(1, 1, quotaBytes, retention) { MemoryBytes = memoryBytes }
            )
        );
        Run(new ConfigureCommand([1]));
    }

    /// <summary>Raises the feature level of a cluster of one member, which then has no limits.</summary>
    public void RaiseLevel(int level)
    {
        Run(new PublishSettingsCommand(1, new PublishedSettings(level, level, 0, default)));
        Run(new ConfigureCommand([1]));
    }

    public void Tick(double seconds)
    {
        Time += TimeSpan.FromSeconds(seconds);
        Apply();
    }

    public WriteResult Put(string key, string value, long lease = 0) =>
        (WriteResult)Run(new WriteCommand(new PutOp(Bytes.Of(key), Bytes.Of(value)) { Lease = lease }));

    public WriteResult Delete(string key) =>
        (WriteResult)Run(new WriteCommand(new DeleteRangeOp(KeyRange.SingleKey(Bytes.Of(key)))));

    public RangeResult Get(string key, long revision = 0) =>
        View.Range(new RangeOp(KeyRange.SingleKey(Bytes.Of(key))) { Revision = revision });

    public RangeResult All(long revision = 0) => View.Range(new RangeOp(Bytes.AllKeys) { Revision = revision });
}

internal static class Bytes
{
    /// <summary>Returns the snapshot of a view as one array.</summary>
    public static byte[] Snapshot(KvView view, int chunkBytes = 1000)
    {
        var bytes = new List<byte>();
        foreach (var chunk in KvSnapshot.Write(view, chunkBytes))
        {
            bytes.AddRange(chunk.Span);
        }

        KvSnapshotReader.Verify(view, [bytes.ToArray()]);
        return [.. bytes];
    }

    public static KvStateMachine Restore(ReadOnlySpan<byte> snapshot, int chunkBytes = 4096)
    {
        using var reader = new KvSnapshotReader();
        for (; !snapshot.IsEmpty; snapshot = snapshot[Math.Min(chunkBytes, snapshot.Length)..])
        {
            reader.Add(snapshot[..Math.Min(chunkBytes, snapshot.Length)]);
        }

        return reader.Complete();
    }

    public static string Digest(KvView view) => Convert.ToHexString(view.ComputeDigest());

    public static KeyRange AllKeys { get; } = new(new byte[] { 0 }, ReadOnlyMemory<byte>.Empty);

    public static ReadOnlyMemory<byte> Of(string text) => Encoding.Latin1.GetBytes(text);

    /// <summary>Converts a user key to its internal form.</summary>
    public static byte[] InternalKey(string text) => KeyRange.InternalKey(KeySpace.User, Of(text).Span);

    /// <summary>Gets the full range of each key space.</summary>
    public static IEnumerable<KeyRange> AllSpaces { get; } =
        Enum.GetValues<KeySpace>().Select(space => AllKeys with { Space = space });

    public static string Text(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);

    public static KeyRange Range(string start, string end) => new(Of(start), Of(end));

    public static string Hex(KvOpResult result) => Convert.ToHexString(ByteCodec.Encode(result.Write));

    public static string Hex(KvResult result) => Convert.ToHexString(ByteCodec.Encode(result.Write));

    public static string Hex(IReadOnlyList<KvEvent> events) =>
        Convert.ToHexString(ByteCodec.Encode(w => w.List([.. events], static (to, change) => change.Write(to))));
}
