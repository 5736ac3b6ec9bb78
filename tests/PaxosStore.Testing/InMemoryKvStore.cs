using System.Diagnostics;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Retired;
using PaxosStore.Kv.Watch;

namespace PaxosStore.Testing;

/// <summary>
/// Runs the real state machine without replication, applying each command immediately under a lock. Tests can inject
/// faults.
/// </summary>
public sealed partial class InMemoryKvStore : IKvStore, IStoreAdmin, IDisposable
{
    /// <summary>The ID of this member.</summary>
    public const ulong Self = 0x22;

    private readonly Lock _gate = new();
    private readonly KvStateMachine _machine;
    private readonly ulong _client;
    private readonly Stopwatch _elapsed = Stopwatch.StartNew();
    private readonly Timer _ticks;
    private long _slot;
    private long _request;

    /// <summary>Creates an empty store. Like a new cluster, it has the latest feature level.</summary>
    public InMemoryKvStore()
        : this(FeatureLevel.Latest) { }

    /// <summary>Creates an empty store at a feature level.</summary>
    public InMemoryKvStore(int featureLevel)
        : this(new KvStateMachine { Files = new MemoryValues() }, client: 1, featureLevel) { }

    /// <summary>Creates a store that continues from a state. The client ID decides the incarnation.</summary>
    public InMemoryKvStore(KvStateMachine machine, ulong client, int featureLevel = FeatureLevel.Latest)
    {
        _machine = machine;
        _client = client;
        _slot = machine.View.AppliedSlot;
        var settings = new PublishedSettings(featureLevel, featureLevel, QuotaBytes: 0, Retention: default);
        ApplyBatch(
            Encode(new OpenClientSessionCommand()),
            Encode(new PublishSettingsCommand(Self, settings) { Caller = Caller.Member }),
            Encode(new ConfigureCommand([Self]) { Caller = Caller.Member })
        );
        _ticks = new Timer(_ => Tick(), null, TimeSpan.FromMilliseconds(100), TimeSpan.FromMilliseconds(100));
    }

    /// <summary>Gets the large values of a store that began empty.</summary>
    public MemoryValues Values => (MemoryValues)_machine.Files!;

    /// <summary>Gets or sets the leader that this member reports, or 0 for none.</summary>
    public ulong LeaderId { get; set; } = Self;

    /// <summary>If set, every write and linearizable read fails with this error.</summary>
    public KvException? Fault { get; set; }

    /// <summary>If set, every write and linearizable read first waits for this task.</summary>
    public TaskCompletionSource? Stall { get; set; }

    /// <summary>Completes when the first request waits for <see cref="Stall"/>.</summary>
    public TaskCompletionSource Stalled { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>Gets or sets a value indicating whether this member reports that it has no vote.</summary>
    public bool IsNonVoting { get; set; }

    /// <inheritdoc cref="StoreStatus.IsReplacement"/>
    public bool IsReplacement { get; set; }

    public bool LacksVote { get; set; }

    /// <summary>Gets or sets the bytes of live data that this member reports.</summary>
    public long StorageBytesInUse { get; set; } = 1024;

    /// <summary>
    /// Gets or sets a value indicating whether this member reports that it is still reading its journal, and so has
    /// applied nothing.
    /// </summary>
    public bool IsReading { get; set; }

    /// <inheritdoc/>
    public MemoryAccount Memory => _machine.Memory;

    /// <inheritdoc/>
    public StoreStatus Status =>
        new(
            0xC1,
            Self,
            Outage == Outage.None ? LeaderId : 0,
            7,
            _slot,
            IsReading ? 0 : _slot,
            4096,
            StorageBytesInUse,
            IsNonVoting,
            LacksVote,
            Members
        )
        {
            IsReplacement = IsReplacement,
            StuckSlot = StuckSlot,
            Staleness = Staleness,
        };

    /// <summary>Gets or sets the slot that the status reports as stuck.</summary>
    public long? StuckSlot { get; set; }

    /// <summary>The staleness that the status reports.</summary>
    public TimeSpan Staleness { get; set; }

    /// <inheritdoc/>
    public Outage Outage { get; set; }

    /// <inheritdoc/>
    public bool HasState => !IsReading;

    /// <summary>Gets the state, even while the product can't.</summary>
    public KvView View => _machine.View;

    KvView IKvStore.View => HasState ? View : throw new KvException(KvErrorCode.NotReady);

    /// <inheritdoc/>
    public TimeSpan LogTimeEstimate => Now;

    /// <inheritdoc/>
    public TimeSpan RequestTimeout { get; set; } = TimeSpan.FromMinutes(1);

    /// <summary>Gets or sets how far log time is ahead of real time.</summary>
    public TimeSpan TimeJump { get; set; }

    /// <summary>If set, called with every command before the store applies it.</summary>
    public Action<KvCommand>? BeforeCommand { get; set; }

    /// <summary>If set, called before every linearizable read.</summary>
    public Action? BeforeRead { get; set; }

    /// <summary>If set, called before a member is added, and after the read that checks the caller.</summary>
    public Action? BeforeMemberAdd { get; set; }

    private TimeSpan Now => _elapsed.Elapsed + TimeJump;

    /// <inheritdoc/>
    public async ValueTask<KvResult> ExecuteAsync(KvCommand command, CancellationToken cancellationToken)
    {
        await PassGateAsync(cancellationToken);
        BeforeCommand?.Invoke(command);
        return Apply(Proposal.Adapt(command, View)).OrThrow(View);
    }

    /// <inheritdoc/>
    public async ValueTask<KvView> ReadAsync(ReadConsistency consistency, CancellationToken cancellationToken)
    {
        if (consistency == ReadConsistency.Linearizable || IsReading)
        {
            BeforeRead?.Invoke();
            await PassGateAsync(cancellationToken);
        }

        return _machine.View;
    }

    /// <inheritdoc/>
    public ValueTask<KvView> ReadAsync(long revision, CancellationToken cancellationToken) =>
        _machine.Watches.WaitForRevisionAsync(revision, cancellationToken);

    /// <inheritdoc/>
    public IKvWatcher Watch(WatchSpec spec) => _machine.Watches.Open(spec);

    /// <inheritdoc/>
    public void Dispose() => _ticks.Dispose();

    private async ValueTask PassGateAsync(CancellationToken cancellation)
    {
        if (Stall is { } stall)
        {
            Stalled.TrySetResult();
            await stall.Task.WaitAsync(cancellation);
        }

        if (Fault is { } fault)
        {
            throw fault;
        }
    }

    private KvResult Apply(KvCommand command)
    {
        lock (_gate)
        {
            return ApplyBatch(Encode(command))[0].Result;
        }
    }

    private ReadOnlyMemory<byte> Encode(KvCommand command)
    {
        var number = ++_request;
        return CommandCodec.Encode(_client, number, number, command);
    }

    // Log time advances only with entries.
    private void Tick()
    {
        lock (_gate)
        {
            if (_machine.View.NextLeaseDeadline is not null)
            {
                ApplyBatch();
            }
        }
    }

    private IReadOnlyList<AppliedCommand> ApplyBatch(params ReadOnlyMemory<byte>[] commands) =>
        _machine.Apply(new LogBatch(++_slot, 7, Now, DateTimeOffset.UtcNow.ToUnixTimeMilliseconds(), commands));
}
