using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests.Network.Wire;

/// <summary>The test decides when and how each attempt ends, and the clock moves only when it says so.</summary>
public sealed class DialerTests
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(30);

    private readonly Clock _time = new();
    private readonly Channel<Attempt> _attempts = Channel.CreateUnbounded<Attempt>();

    [Fact]
    public async Task The_families_alternate_and_a_failure_starts_the_next_attempt_at_once()
    {
        var race = Race(default, "::1", "::2", "::3", "10.0.0.1", "::ffff:10.0.0.2");

        foreach (var address in (string[])["::1", "10.0.0.1", "::2", "10.0.0.2", "::3"])
        {
            var attempt = await NextAsync();
            Assert.Equal(address, attempt.Address.ToString());
            var error = address.Contains(':') ? SocketError.AddressFamilyNotSupported : SocketError.ConnectionRefused;
            attempt.Result.SetException(new SocketException((int)error));
        }

        var failure = await Assert.ThrowsAsync<SocketException>(() => race);
        Assert.Equal(SocketError.ConnectionRefused, failure.SocketErrorCode);
    }

    [Fact]
    public async Task A_lookup_that_outlasts_its_caller_serves_the_next_one_until_a_newer_answer_arrives()
    {
        List<TaskCompletionSource<IPAddress[]>> lookups = [];
        var resolver = new Dialer.Resolver(
            _ =>
            {
                lookups.Add(new TaskCompletionSource<IPAddress[]>());
                return lookups[^1].Task;
            },
            _time
        );
        for (var attempt = 0; attempt < 2; attempt++)
        {
            await Assert.ThrowsAnyAsync<OperationCanceledException>(() =>
                resolver.ResolveAsync("n2", new CancellationToken(canceled: true))
            );
        }

        Assert.Single(lookups).SetResult([IPAddress.Loopback]);
        var slow = resolver.ResolveAsync("n2", default);
        _time.Advance(Dialer.Resolver.StaleDelay);
        Assert.Equal([IPAddress.Loopback], await slow.WaitAsync(MaxWait));

        var moved = resolver.ResolveAsync("n2", default);
        lookups[1].SetResult([IPAddress.IPv6Loopback]);
        Assert.Equal([IPAddress.IPv6Loopback], await moved.WaitAsync(MaxWait));

        _time.Advance(Dialer.Resolver.MaxStaleAge);
        var deleted = resolver.ResolveAsync("n2", default);
        _time.Advance(Dialer.Resolver.StaleDelay);
        lookups[2].SetException(new SocketException((int)SocketError.HostNotFound));
        await Assert.ThrowsAsync<SocketException>(() => deleted.WaitAsync(MaxWait));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    public async Task The_first_success_wins_and_a_later_one_is_closed(int winner)
    {
        var race = Race(default, "::1", "10.0.0.1");
        var first = await NextAsync();
        Assert.Equal(0, _attempts.Reader.Count);
        await _time.PassDelayAsync();
        Attempt[] attempts = [first, await NextAsync()];
        using var won = new MemoryStream();
        using var late = new MemoryStream();

        attempts[winner].Result.SetResult(won);
        Assert.Same(won, await race);
        attempts[1 - winner].Result.SetResult(late);

        await Poll.UntilAsync("the loser is closed", () => !late.CanRead);
        Assert.True(attempts[1 - winner].Lost.IsCancellationRequested);
        Assert.True(won.CanRead);
    }

    [Fact]
    public async Task Many_silent_addresses_hold_few_sockets_and_the_caller_can_end_them_all()
    {
        using var caller = new CancellationTokenSource();
        var race = Race(caller.Token, [.. Enumerable.Range(1, 20).Select(i => $"10.0.0.{i}")]);
        List<Attempt> attempts = [await NextAsync()];
        while (attempts.Count < 20)
        {
            await _time.PassDelayAsync();
            attempts.Add(await NextAsync());
        }

        Assert.Equal(Dialer.MaxOpenAttempts, attempts.Count(attempt => !attempt.Lost.IsCancellationRequested));
        await caller.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => race);
        Assert.All(attempts, attempt => Assert.True(attempt.Lost.IsCancellationRequested));
    }

    [Fact]
    public async Task A_name_without_addresses_does_not_resolve()
    {
        var failure = await Assert.ThrowsAsync<SocketException>(() => Race(default));
        Assert.Equal(SocketError.HostNotFound, failure.SocketErrorCode);
    }

    private Task<Stream> Race(CancellationToken cancellation, params string[] addresses) =>
        Dialer
            .RaceAsync(
                Array.ConvertAll(addresses, IPAddress.Parse),
                (address, lost) =>
                {
                    var attempt = new Attempt(address, new TaskCompletionSource<Stream>(), lost);
                    _attempts.Writer.TryWrite(attempt);
                    return attempt.Result.Task;
                },
                _time,
                cancellation
            )
            .WaitAsync(MaxWait, CancellationToken.None);

    private Task<Attempt> NextAsync() => _attempts.Reader.ReadAsync().AsTask().WaitAsync(MaxWait);

    private sealed record Attempt(IPAddress Address, TaskCompletionSource<Stream> Result, CancellationToken Lost);

    private sealed class Clock : FakeTimeProvider
    {
        private readonly Channel<TimeSpan> _delays = Channel.CreateUnbounded<TimeSpan>();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            var timer = base.CreateTimer(callback, state, dueTime, period);
            _delays.Writer.TryWrite(dueTime);
            return timer;
        }

        public async Task PassDelayAsync()
        {
            var delay = await _delays.Reader.ReadAsync().AsTask().WaitAsync(MaxWait);
            Assert.Equal(TimeSpan.FromMilliseconds(250), delay);
            Advance(delay);
        }
    }
}
