using System.Collections.Concurrent;
using PaxosStore.Consensus;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Snapshot;

namespace PaxosStore.Node.Disk.Values;

/// <summary>
/// The values whose read has failed, by location. Readers add them and wait for them, and <see cref="ValueRepair"/>
/// removes them. It is thread-safe.
/// </summary>
internal sealed class DamagedValues
{
    // A lost disk must not exhaust the memory. Garbage collection and the scrub report the other values again.
    private const int MaxCount = 32_768;
    private const int MaxOfferedBytes = 16 << 20;

    private readonly ConcurrentDictionary<long, DamagedValue> _values = new();
    private readonly Lock _gate = new();
    private volatile int _count;
    private bool _isClosed;

    /// <summary>Runs on the reader's thread when there is new work. While it is null, nothing repairs.</summary>
    public Action? Changed { get; set; }

    public int Count => _count;

    /// <summary>The values in the order of their locations.</summary>
    public List<DamagedValue> All => _count == 0 ? [] : [.. _values.Values.OrderBy(value => value.Location)];

    public DamagedValue? Find(long location) => _count == 0 ? null : _values.GetValueOrDefault(location);

    public bool Any(Func<DamagedValue, bool> test) => _count > 0 && _values.Any(pair => test(pair.Value));

    public void Add(DamagedValue value)
    {
        lock (_gate)
        {
            if (_isClosed || _count >= MaxCount || !_values.TryAdd(value.Location, value))
            {
                return;
            }

            _count++;
        }

        Changed?.Invoke();
    }

    /// <summary>Forgets a value, and tells its readers whether it is worth reading again.</summary>
    public void Remove(DamagedValue value, bool isReadable = true)
    {
        lock (_gate)
        {
            _count -= _values.TryRemove(value.Location, out _) ? 1 : 0;
            value.EndAttempt(isReadable);
        }
    }

    /// <summary>Keeps the bytes of an equal write for the repair, if the value at a location is damaged.</summary>
    public void Offer(long location, ReadOnlySpan<byte> bytes)
    {
        if (
            Find(location) is { Offered: null } value
            && value.Matches(bytes)
            && _values.Sum(other => (long)(other.Value.Offered?.Length ?? 0)) < MaxOfferedBytes
        )
        {
            lock (_gate)
            {
                if (!_isClosed && Find(location) == value)
                {
                    value.Offered = bytes.ToArray();
                    value.BeginAttempt();
                }
            }

            Changed?.Invoke();
        }
    }

    /// <summary>
    /// Returns whether a value is worth reading again, once the present attempt to repair it has ended.
    /// </summary>
    public Task<bool> WaitAsync(LargeValue value)
    {
        lock (_gate)
        {
            return Changed is null || _isClosed
                ? Task.FromResult(false)
                : Find(value.Location)?.Attempt ?? Task.FromResult(_count < MaxCount);
        }
    }

    /// <summary>Ends all waits, because the member stops.</summary>
    public void Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            All.ForEach(value => value.EndAttempt(isReadable: false));
        }
    }
}

/// <summary>A value whose read has failed, and the progress of its repair.</summary>
internal sealed class DamagedValue(long location, int length, ulong hash)
{
    private readonly Lock _gate = new();
    private volatile TaskCompletionSource<bool> _attempt = new(TaskCreationOptions.RunContinuationsAsynchronously);

    public long Location => location;

    public int Length => length;

    /// <summary>The present or the last attempt to repair it. Its result says whether that has succeeded.</summary>
    public Task<bool> Attempt => _attempt.Task;

    /// <summary>The bytes of an equal write, or null.</summary>
    public byte[]? Offered
    {
        get => Volatile.Read(ref field);
        set => Volatile.Write(ref field, value);
    }

    /// <summary>Whether the state needs the value, and an attempt to repair it has failed.</summary>
    public bool IsUnrepaired => Failures > 0 && Name is not null;

    // Only the thread of the repair sets the following properties.

    /// <summary>What is wrong with the value, in words for the operator.</summary>
    public string Description { get; set; } = "a value can't be read";

    /// <summary>Its name, or null if the state no longer needs it, or if it has not been looked for yet.</summary>
    public ValueName? Name { get; set; }

    /// <summary>The number of attempts that have failed.</summary>
    public int Failures { get; set; }

    /// <summary>Whether the last failed attempt has asked peers, and none of them has answered.</summary>
    public bool AreAllPeersSilent { get; set; }

    public TimeSpan? FoundAt { get; set; }

    /// <summary>The time of the next attempt, or the time at which the request to a peer counts as lost.</summary>
    public TimeSpan DueAt { get; set; }

    /// <summary>The peers that this attempt has asked, or null between two attempts.</summary>
    public List<MemberId>? Asked { get; set; }

    /// <summary>The peer whose answer is due, or null.</summary>
    public MemberId? Pending { get; set; }

    public bool IsMissingFromJournal { get; set; }

    public bool Matches(ReadOnlySpan<byte> bytes) => bytes.Length == length && LargeValue.ComputeHash(bytes) == hash;

    public void BeginAttempt()
    {
        lock (_gate)
        {
            _attempt = Attempt.IsCompleted ? new(TaskCreationOptions.RunContinuationsAsynchronously) : _attempt;
        }
    }

    public void EndAttempt(bool isReadable)
    {
        lock (_gate)
        {
            _attempt.TrySetResult(isReadable);
        }
    }
}
