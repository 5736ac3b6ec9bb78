using System.Net;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Api.Common;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>A busy member makes clients wait, and evicts only those that do not send or read.</summary>
public sealed class WaitingTests : IDisposable
{
    private const int MiB = 1 << 20;

    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly InMemoryKvStore _store = new();
    private readonly FakeTimeProvider _time = new();
    private readonly ClientAccounts _accounts;
    private readonly HandshakeQueue _handshakes;
    private readonly List<RequestAccount> _requests = [];
    private readonly List<string> _evicted = [];

    public WaitingTests()
    {
        // The clients get 120 MiB, and 120 places for handshakes.
        _store.Memory.LimitBytes = 384 * MiB;
        _accounts = new ClientAccounts(_store, _time, new RefusalLog(NullLogger<RefusalLog>.Instance, _time));
        _handshakes = new HandshakeQueue(_store.Memory, nextTick: () => new TaskCompletionSource().Task);
    }

    public void Dispose()
    {
        _requests.ForEach(request => request.Dispose());
        _accounts.Dispose();
        _store.Dispose();
    }

    [Fact]
    public async Task The_replies_of_one_flow_hold_up_neither_another_caller_nor_another_operation()
    {
        var first = Reply(host: 1, 60 * MiB);

        var second = WaitAsync(Request(host: 1));
        await WaitAsync(Request(host: 2));
        await WaitAsync(Request(host: 1, "get"));

        Assert.False(second.IsCompleted);
        first.Memory.EndReply();
        await second;
    }

    [Fact]
    public async Task A_crowd_from_many_addresses_waits_too()
    {
        var replies = Enumerable.Range(1, 108).Select(host => Reply(host, MiB)).ToList();

        var late = WaitAsync(Request(host: 200));

        Assert.Equal(1, _accounts.Replies.WaitingCount);
        replies.ForEach(reply => reply.Memory.EndReply());
        await late;
    }

    [Fact]
    public async Task Slow_lists_in_a_full_account_hold_up_only_their_own_caller()
    {
        Request(host: 1, "watch").Memory.ChargeReply(55 * MiB);
        Request(host: 3, "watch").Memory.ChargeReply(55 * MiB);
        var slow = Reply(host: 1, 5 * MiB);
        var own = WaitAsync(Request(host: 1));
        var other = WaitAsync(Request(host: 2));
        Assert.Equal(2, _accounts.Replies.WaitingCount);

        _time.Advance(TimeSpan.FromSeconds(1));
        await other;

        Assert.False(own.IsCompleted);
        slow.Memory.EndReply();
        await own;
    }

    [Fact]
    public async Task An_unread_reply_is_evicted_but_not_one_that_waits_for_the_member()
    {
        var unread = Reply(host: 1, 40 * MiB);
        var delayed = Reply(host: 2, 70 * MiB);
        unread.Memory.BeginSending();
        delayed.Memory.BeginSending();
        delayed.Memory.PauseSending();
        var next = Request(host: 1);
        var waiting = WaitAsync(next);
        Assert.False(waiting.IsCompleted);

        _time.Advance(TimeSpan.FromSeconds(3));
        await waiting;
        next.Memory.ChargeReply(20 * MiB);

        Assert.False(unread.Connection.IsOpen);
        Assert.True(delayed.Connection.IsOpen);
    }

    [Fact]
    public void The_many_streams_of_one_connection_take_turns_with_another_connection()
    {
        var unread = Reply(host: 1, 60 * MiB);
        var flow = unread.Clock.Flow;
        var streams = Enumerable
            .Range(0, 500)
            .Select(_ => _accounts.Replies.Enqueue(flow, unread.Connection)!)
            .ToList();
        var other = _accounts.Replies.Enqueue(flow, Request(host: 1).Connection)!;

        unread.Memory.EndReply();

        Assert.True(other.Admitted!.Task.IsCompleted);
        Assert.InRange(streams.Count(stream => stream.Admitted!.Task.IsCompleted), 2, 100);
        streams.Append(other).Reverse().ToList().ForEach(_accounts.Replies.Remove);
        Assert.Equal(0, _accounts.Replies.WaitingCount);
    }

    [Fact]
    public async Task Large_replies_wait_only_while_the_handshakes_of_a_crowd_succeed()
    {
        Reply(host: 1, 2 * MiB);
        _accounts.Replies.OnHandshakeDone(others: 50);

        var list = WaitAsync(Request(host: 1));
        await WaitAsync(Request(host: 1, "get"));
        await WaitAsync(Request(host: 2));

        Assert.Equal(1, _accounts.Replies.WaitingCount);
        _time.Advance(TimeSpan.FromSeconds(1));
        await list;
    }

    [Fact]
    public async Task A_crowd_that_never_ends_delays_a_list_by_a_second()
    {
        Reply(host: 1, 2 * MiB);
        _time.Advance(TimeSpan.FromSeconds(1));
        _accounts.Replies.OnHandshakeDone(others: 50);

        await WaitAsync(Request(host: 1));
    }

    [Fact]
    public async Task A_client_that_leaves_gives_up_its_place()
    {
        Reply(host: 1, 60 * MiB);
        using var leaves = new CancellationTokenSource();
        var waiting = Request(host: 1).WaitToReadAsync(leaves.Token).AsTask();

        await leaves.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting);
        Assert.Equal(0, _accounts.Replies.WaitingCount);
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
        var crowd = Enter("crowd", 700, isSilent: false);
        var other = Enter("other", 1, isSilent: false)[0];

        Pass(10 * HandshakeQueue.MaxPatience);
        Assert.Empty(_evicted);
        Assert.Equal(_handshakes.Places, crowd.Count(entry => entry.Admitted.Task.IsCompleted));

        crowd[..2].ForEach(_handshakes.Leave);
        Assert.True(other.Admitted.Task.IsCompleted);
    }

    [Fact]
    public void A_silent_peer_loses_its_place_only_to_a_waiting_one()
    {
        Enter("silent", _handshakes.Places, isSilent: true);
        Pass(2 * HandshakeQueue.MaxPatience);
        Assert.Empty(_evicted);

        Enter("valid", 1, isSilent: false);
        Pass(2 * HandshakeQueue.MaxPatience);

        Assert.Equal(["silent"], _evicted);
    }

    [Fact]
    public void An_address_with_all_places_gives_one_to_another_within_a_second()
    {
        Enter("silent", _handshakes.Places + 10, isSilent: true);
        Pass(TimeSpan.FromSeconds(2));
        Assert.Empty(_evicted);

        Enter("valid", 1, isSilent: false);
        Pass(TimeSpan.FromSeconds(1));

        Assert.Equal(["silent"], _evicted);
    }

    [Fact]
    public void A_flood_shortens_the_patience_for_its_own_address()
    {
        var flood = Enter("flood", 1_000, isSilent: true);
        var far = Enter("far", 1, isSilent: true)[0];
        Pass(HandshakeQueue.MaxPatience + HandshakeQueue.Tick);
        flood[.._handshakes.Places].ForEach(_handshakes.Leave);
        _evicted.Clear();

        Pass(HandshakeQueue.MaxPatience / 4);

        Assert.True(far.Admitted.Task.IsCompleted);
        Assert.Equal(Enumerable.Repeat("flood", _handshakes.Places - 1), _evicted);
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

    private List<HandshakeQueue.Entry> Enter(string address, int count, bool isSilent)
    {
        var entries = Enumerable
            .Range(0, count)
            .Select(_ => new HandshakeQueue.Entry(address, () => isSilent, () => _evicted.Add(address)))
            .ToList();
        entries.ForEach(entry => _ = _handshakes.EnterAsync(entry));
        return entries;
    }

    private void Pass(TimeSpan time)
    {
        for (var passed = TimeSpan.Zero; passed < time; passed += HandshakeQueue.Tick)
        {
            _handshakes.OnTick();
        }
    }
}
