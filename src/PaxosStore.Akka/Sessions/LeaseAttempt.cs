using System.Diagnostics.CodeAnalysis;
using Akka.Coordination;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>
/// One attempt to hold a <see cref="PaxosLease"/>. Each writes a value of its own to the lease's key, so a delayed
/// request of an earlier attempt cannot affect a later one, although both hang on one session.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The token stays in use after the end, and owns no timer.")]
internal sealed class LeaseAttempt(LeaseTable table, StoreLease session, LeaseKey key, LeaseSettings settings)
{
    private readonly object _gate = new();
    private readonly CancellationTokenSource _lost = new();
    private readonly TaskCompletionSource _ended = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private CancellationTokenRegistration _registration;
    private Action<Exception>? _callback;
    private Exception? _failure;
    private volatile bool _isGranted;

    /// <summary>The keys that the attempt may have created. Once it is granted, that is a single one.</summary>
    public IReadOnlyList<Bytes> Keys { get; private set; } = key.Candidates;

    public string Value { get; } = key.NewValue(settings.OwnerName);

    public Condition Guard => Condition.Value(Keys.Single(), Value);

    public CancellationToken Lost => _lost.Token;

    /// <summary>Completes when the attempt is lost or withdrawn.</summary>
    public Task Ended => _ended.Task;

    public bool IsHeld => _isGranted && !_lost.IsCancellationRequested && session.IsHeld;

    /// <summary>Whether the attempt succeeded, and was lost before its holder released it.</summary>
    public bool IsLost => _isGranted && !IsHeld;

    /// <summary>After a loss, the time until another node may get the lease.</summary>
    public TimeSpan TimeLeft =>
        _failure is null or PaxosStoreException { Error: StoreError.LeaseNotFound }
            ? TimeSpan.Zero
            : session.TimeUntilExpiry;

    public Transaction Create(Entry? namesake) => key.Create(Value, session.Id, namesake);

    public Entry? FindHolder(IEnumerable<Entry> entries) => entries.FirstOrDefault(key.IsHeldBy);

    public void Grant(Bytes grantedKey)
    {
        Keys = [grantedKey];
        _isGranted = true;
    }

    /// <summary>Cancels <see cref="Lost"/>. Its callbacks run on the thread pool.</summary>
    /// <param name="failure">Why the session has ended; null if the key is gone.</param>
    public void Lose(Exception? failure)
    {
        _failure = failure;
        _ = _lost.CancelAsync();
        End();
    }

    public void End() => _ended.TrySetResult();

    /// <summary>Gives up the attempt, without calling the lease-lost callback, and deletes its key.</summary>
    public Task WithdrawAsync()
    {
        _isGranted = false;
        return table.WithdrawAsync(this);
    }

    /// <summary>Replaces the lease-lost callback. The callback runs immediately if the lease is already lost.</summary>
    public void OnLost(Action<Exception> callback)
    {
        lock (_gate)
        {
            _registration.Unregister();
            _callback = callback;
            _registration = Lost.Register(ReportLoss);
        }
    }

    /// <summary>Waits until a task has completed, or the lease is lost.</summary>
    public Task WaitWhileHeldAsync(Task task) => IsHeld ? Task.WhenAny(task, Ended) : Task.CompletedTask;

    /// <summary>Calls the lease-lost callback, unless the holder has given the attempt up.</summary>
    public void ReportLoss()
    {
        if (_isGranted)
        {
            var message = $"The lease '{settings.LeaseName}' was deleted, revoked or not renewed in time.";
            _callback?.Invoke(new LeaseException(message, _failure));
        }
    }
}
