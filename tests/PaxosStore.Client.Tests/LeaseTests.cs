using System.Threading.Channels;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Testing;

namespace PaxosStore.Client.Tests;

/// <summary>A lease of 100 seconds on a manual clock, with scripted replies to its renewals.</summary>
public class LeaseTests
{
    private readonly FakeTimeProvider _time = new();
    private readonly ScriptedStore _store = new();

    [Fact]
    public async Task A_lease_is_lost_before_the_store_can_expire_it()
    {
        await using var lease = await CreateAsync(_time);
        Advance(84);
        Assert.True(lease.IsHeld);
        Advance(2);
        Assert.True(lease.Lost.IsCancellationRequested);
    }

    [Fact]
    public async Task A_renewal_counts_from_when_it_was_sent()
    {
        await using var lease = await CreateAsync(_time);
        Advance(30);
        var slow = await _store.NextRenewalAsync();
        Advance(50);
        slow.SetResult(true);
        await _store.NextRenewalAsync();

        Advance(25);
        Assert.True(lease.IsHeld);
        Advance(11);
        Assert.True(lease.Lost.IsCancellationRequested);
    }

    [Theory]
    [InlineData(StoreError.Unavailable)]
    [InlineData(StoreError.Unauthenticated)]
    public async Task A_lease_survives_a_passing_error_but_not_its_revocation(StoreError error)
    {
        await using var lease = await CreateAsync(_time);
        Advance(30);
        (await _store.NextRenewalAsync()).SetException(new PaxosStoreException(error, Outcome.Unknown, "down"));
        var retry = await _store.NextRenewalAsync();
        Assert.True(lease.IsHeld);
        retry.SetResult(false);
        await CanceledAsync(lease.Lost);
    }

    [Fact]
    public async Task IsHeld_is_false_after_a_long_pause_even_before_a_timer_fires()
    {
        await using var lease = await CreateAsync(new StalledTimers(_time));
        Advance(100);
        Assert.False(lease.Lost.IsCancellationRequested);
        Assert.False(lease.IsHeld);
    }

    [Fact]
    public async Task A_release_is_no_loss_even_when_the_time_runs_out_later()
    {
        var released = await CreateAsync(_time);
        var abandoned = await CreateAsync(_time);
        await released.DisposeAsync();
        abandoned.Abandon();
        Advance(100);

        Assert.All([released, abandoned], lease =>
        {
            Assert.True(lease.Ended.IsCancellationRequested);
            Assert.False(lease.Lost.IsCancellationRequested);
            Assert.Null(lease.Failure);
        });
    }

    [Fact]
    public async Task A_release_after_a_long_pause_reports_the_loss()
    {
        var lease = await CreateAsync(new StalledTimers(_time));
        Advance(100);
        await lease.DisposeAsync();
        Assert.True(lease.Lost.IsCancellationRequested);
    }

    private void Advance(int seconds) => _time.Advance(TimeSpan.FromSeconds(seconds));

    private Task<StoreLease> CreateAsync(TimeProvider time) =>
        _store.CreateLeaseAsync(new LeaseOptions { TimeToLive = TimeSpan.FromSeconds(100), TimeProvider = time });

    private sealed class StalledTimers(FakeTimeProvider clock) : TimeProvider
    {
        public override long TimestampFrequency => clock.TimestampFrequency;

        public override long GetTimestamp() => clock.GetTimestamp();
    }

    private sealed class ScriptedStore : IPaxosStoreClient
    {
        private readonly Channel<TaskCompletionSource<bool>> _renewals = Channel.CreateBounded<
            TaskCompletionSource<bool>
        >(1);

        public Task<TaskCompletionSource<bool>> NextRenewalAsync() =>
            _renewals.Reader.ReadAsync().AsTask().WaitAsync(Limit);

        public Task<LeaseGrant> GrantLeaseAsync(TimeSpan timeToLive, CancellationToken cancellationToken) =>
            Task.FromResult(new LeaseGrant(1, timeToLive));

        public async Task<bool> RenewLeaseAsync(long leaseId, CancellationToken cancellationToken)
        {
            var reply = new TaskCompletionSource<bool>();
            await _renewals.Writer.WriteAsync(reply, cancellationToken);
            return await reply.Task.WaitAsync(cancellationToken);
        }

        public Task RevokeLeaseAsync(long leaseId, CancellationToken cancellationToken) => Task.CompletedTask;

        public Task<RangeResult> RangeAsync(RangeOperation operation, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public Task<PutResult> PutAsync(PutOperation operation, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public Task<DeleteResult> DeleteAsync(DeleteOperation operation, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public Task<TransactionResult> CommitAsync(Transaction transaction, CancellationToken cancellationToken) =>
            throw new NotSupportedException();

        public IAsyncEnumerable<WatchBatch> WatchAsync(WatchRequest request, CancellationToken cancellationToken) =>
            throw new NotSupportedException();
    }
}
