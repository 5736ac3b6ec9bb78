using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>A busy member makes clients wait, and evicts only those that do not send or read.</summary>
public sealed class WaitingTests : IDisposable
{
    private const int MiB = 1 << 20;

    // The buffer of a streamed reply, which takes two places.
    private const int ListBytes = 320 << 10;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly InMemoryKvStore _store = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ClientAccounts _accounts;
    private readonly Places _handshakes;
    private readonly List<RequestAccount> _requests = [];
    private readonly List<string> _evicted = [];

    public WaitingTests()
    {
        // The clients get 120 MiB, and 120 places each for reads and for handshakes. Only a test ticks.
        _store.Memory.LimitBytes = 384 * MiB;
        _accounts = new ClientAccounts(_store, _time, new RefusalLog(NullLogger<RefusalLog>.Instance, _time))
        {
            Reads = new Places(_store.Memory, Never),
        };
        _handshakes = new Places(_store.Memory, Never);
    }

    public void Dispose()
    {
        _requests.ForEach(request => request.Dispose());
        _accounts.Dispose();
        _store.Dispose();
    }

    [Fact]
    public async Task A_caller_gets_half_of_the_places_and_holds_up_neither_another_caller_nor_another_operation()
    {
        var lists = Enumerable.Range(0, 29).Select(_ => Reply(host: 1, ListBytes)).ToList();
        await WaitAsync(Request(host: 1));
        Reply(host: 1, ListBytes);

        var next = WaitAsync(Request(host: 1));
        await WaitAsync(Request(host: 2));
        await WaitAsync(Request(host: 1, "get"));

        Assert.Equal(1, _accounts.Reads.WaitingCount);
        lists[0].Memory.EndReply();
        await next;
    }

    [Fact]
    public async Task A_crowd_from_many_addresses_waits_too_but_not_the_small_reads_beside_it()
    {
        var lists = Enumerable.Range(1, 60).Select(host => Reply(host, ListBytes)).ToList();
        Request(host: 1, "get").Memory.ChargeReply(20 << 10);

        var late = WaitAsync(Request(host: 200));
        await WaitAsync(Request(host: 1, "get"));

        Assert.Equal(1, _accounts.Reads.WaitingCount);
        lists[0].Memory.EndReply();
        await late;
    }

    [Fact]
    public async Task A_reply_that_is_larger_than_all_places_holds_up_only_its_own_caller()
    {
        var huge = Reply(host: 1, 90 * MiB);

        var own = WaitAsync(Request(host: 1));
        await WaitAsync(Request(host: 2));

        Assert.Equal(1, _accounts.Reads.WaitingCount);
        huge.Memory.EndReply();
        await own;
    }

    [Fact]
    public void The_end_of_a_large_reply_admits_one_read_of_its_size()
    {
        var replies = Enumerable.Range(0, 4).Select(_ => Reply(host: 1, 4 * MiB)).ToList();
        var reads = Enumerable.Range(0, 50).Select(_ => Request(host: 1).CreateTicket()).ToList();
        reads.ForEach(read => _ = _accounts.Reads.EnterAsync(read));

        replies[0].Memory.EndReply();

        Assert.Equal(49, _accounts.Reads.WaitingCount);
    }

    [Fact]
    public async Task An_unread_reply_loses_its_places_and_then_its_memory_but_not_one_that_waits_for_the_member()
    {
        var unread = Reply(host: 1, 40 * MiB);
        var delayed = Reply(host: 2, 70 * MiB);
        await delayed.AdmitAsync("list", default);
        await unread.AdmitAsync("list", default);
        unread.Memory.BeginSending();
        delayed.Memory.BeginSending();
        delayed.Memory.PauseSending();
        var next = Request(host: 1);
        var waiting = WaitAsync(next);
        var behindDelayed = WaitAsync(Request(host: 2));
        Pass(Places.Timeout - Places.Tick);
        Assert.Equal(2, _accounts.Reads.WaitingCount);

        Pass(Places.Tick);
        await waiting;
        Assert.Equal(1, _accounts.Reads.WaitingCount);
        Assert.True(unread.Connection.IsOpen);
        next.Memory.ChargeReply(20 * MiB);

        Assert.False(unread.Connection.IsOpen);
        Assert.True(delayed.Connection.IsOpen);
        delayed.Memory.EndReply();
        await behindDelayed;
    }

    [Fact]
    public async Task A_stream_that_keeps_its_last_read_loses_its_places()
    {
        var page = Request(host: 1);
        using (await page.AdmitReadAsync(default))
        {
            page.Charge(20 * MiB, scannedBytes: 0);
        }

        var waiting = WaitAsync(Request(host: 1));
        Assert.Equal(1, _accounts.Reads.WaitingCount);

        Pass(Places.Timeout);
        await waiting;
    }

    [Fact]
    public async Task A_client_that_leaves_gives_up_its_place()
    {
        Reply(host: 1, 60 * MiB);
        using var leaves = new CancellationTokenSource();
        var waiting = Request(host: 1).WaitToReadAsync(leaves.Token).AsTask();

        await leaves.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        Assert.Equal(0, _accounts.Reads.WaitingCount);
    }

    [Fact]
    public void Connections_without_a_user_do_not_evict_the_largest_user()
    {
        var user = Reply(host: 1, 90 * MiB).Connection;
        user.SignIn("kubernetes");

        for (var host = 2; host < 50; host++)
        {
            Request(host).Connection.ChargeOrClose(MiB);
        }

        Assert.True(user.IsOpen);
    }

    [Fact]
    public void Waiting_handshakes_do_not_evict_a_connected_client_without_a_user()
    {
        var connected = Reply(host: 1, 90 * MiB).Connection;

        for (var i = 0; i < 50; i++)
        {
            var connection = Request(host: 1).Connection;
            connection.IsConnecting = true;
            connection.ChargeOrClose(MiB);
        }

        Assert.True(connected.IsOpen);
    }

    [Fact]
    public void Handshakes_that_wait_for_the_member_stay_and_their_addresses_take_turns()
    {
        var holders = Enumerable.Range(0, 120).SelectMany(host => Enter($"{host}", 1, isSilent: false)).ToList();
        var crowd = Enter("crowd", 700, isSilent: false);
        var other = Enter("other", 2, isSilent: false);

        Pass(10 * Places.Timeout);
        Assert.Empty(_evicted);
        Assert.Equal(702, _handshakes.WaitingCount);

        holders[..2].ForEach(_handshakes.Leave);
        Assert.Equal((1, 1), (crowd.Sum(ticket => ticket.Places), other.Sum(ticket => ticket.Places)));
    }

    [Fact]
    public void A_silent_peer_loses_its_place_only_while_another_waits()
    {
        Enter("silent", 60, isSilent: true);
        Pass(2 * Places.Timeout);
        Assert.Empty(_evicted);

        Enter("silent", 1, isSilent: false);
        Pass(2 * Places.Tick);

        Assert.Equal(60, _evicted.Count);
    }

    [Fact]
    public void A_flood_delays_no_other_address_and_leaves_a_slow_client_its_timeout()
    {
        Enter("flood", 1_000, isSilent: true);
        Pass(Places.Timeout / 2);

        var far = Enter("far", 1, isSilent: true)[0];
        Pass(Places.Timeout - Places.Tick);

        Assert.Equal(1, far.Places);
        Assert.Equal(Enumerable.Repeat("flood", 60), _evicted);
    }

    [Fact]
    public async Task A_sign_in_passes_the_wrong_passwords_of_another_user_at_its_address()
    {
        var passwords = new Passwords(Options.Create(new CommonOptions { BcryptCost = 8 }));
        var attacked = await passwords.HashAsync("secret", Request(host: 1), default);
        var other = await passwords.HashAsync("guess 0", Request(host: 1), default);
        using var leaves = new CancellationTokenSource();
        var guesses = Enumerable
            .Range(0, 1_000)
            .Select(i => passwords.VerifyAsync($"guess {i}", attacked, Request(host: 1), leaves.Token).AsTask())
            .ToList();
        Assert.False(await guesses[0]);

        Assert.True(await passwords.VerifyAsync("guess 0", other, Request(host: 1), default));

        await leaves.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => Task.WhenAll(guesses));
        Assert.False(await passwords.VerifyAsync("guess 0", attacked, Request(host: 1), default));
    }

    private static Task Never() => new TaskCompletionSource().Task;

    private static Task WaitAsync(RequestAccount request) =>
        request.WaitToReadAsync(default).AsTask().WaitAsync(Timeout);

    private RequestAccount Request(int host, string operation = "list") =>
        Request(new ConnectionAccount(_accounts, new IPEndPoint(host, 1), () => { }), operation);

    private RequestAccount Request(ConnectionAccount connection, string operation = "list")
    {
        // In the test's own execution context, the allocation meter would count the whole test against the request.
        RequestAccount request = null!;
        ExecutionContext.Run(ExecutionContext.Capture()!, _ => request = new RequestAccount(connection), null);
        request.Clock.Operation = operation;
        _requests.Add(request);
        return request;
    }

    private RequestAccount Reply(int host, long bytes)
    {
        var request = Request(host);
        request.Memory.ChargeReply(bytes);
        return request;
    }

    private List<Places.Ticket> Enter(string address, int count, bool isSilent)
    {
        var tickets = Enumerable
            .Range(0, count)
            .Select(_ => new Places.Ticket(new(address, "handshake"), () => isSilent, _ => _evicted.Add(address)))
            .ToList();
        tickets.ForEach(ticket => _ = _handshakes.EnterAsync(ticket));
        return tickets;
    }

    private void Pass(TimeSpan time)
    {
        _time.Advance(time);
        for (var passed = TimeSpan.Zero; passed < time; passed += Places.Tick)
        {
            _accounts.Reads.OnTick();
            _handshakes.OnTick();
        }
    }
}
