using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The bounds of a held request. UnauthenticatedTests holds requests of all APIs at a real member.</summary>
public sealed class StartupGateTests : IDisposable
{
    private readonly InMemoryKvStore _store = new() { IsReading = true, Stall = new TaskCompletionSource() };
    private readonly FakeTimeProvider _time = new();

    public void Dispose() => _store.Dispose();

    [Fact]
    public async Task A_request_fails_without_effect_when_its_limit_has_passed()
    {
        var held = new StartupGate(_store, _time).PassAsync(StartupGate.MaxHold, default).AsTask();
        _time.Advance(StartupGate.MaxHold - TimeSpan.FromSeconds(1));
        Assert.False(held.IsCompleted);

        _time.Advance(TimeSpan.FromSeconds(1));

        var error = await Assert.ThrowsAsync<KvException>(() => held);
        Assert.Equal((KvErrorCode.NotReady, KvOutcome.DidNotHappen), (error.Code, error.Outcome));
    }

    [Fact]
    public async Task A_member_that_starts_in_a_partition_holds_no_request()
    {
        _store.Outage = Outage.Partitioned;

        var error = await Assert.ThrowsAsync<KvException>(() =>
            new StartupGate(_store, _time).PassAsync(StartupGate.MaxHold, default).AsTask()
        );

        Assert.Equal(KvErrorCode.OutOfService, error.Code);
    }

    [Fact]
    public async Task A_request_waits_for_one_whole_timeout_after_the_election()
    {
        _store.Stall = null;
        _store.LeaderId = 0;
        _store.Fault = new KvException(KvErrorCode.Timeout);
        var reads = 0;

        // The leader is elected during the first read, and the state never arrives.
        _store.BeforeRead = () =>
        {
            reads++;
            _store.LeaderId = InMemoryKvStore.Self;
        };

        var error = await Assert.ThrowsAsync<KvException>(() =>
            new StartupGate(_store, _time).PassAsync(StartupGate.MaxHold, default).AsTask()
        );

        Assert.Equal((KvErrorCode.Timeout, 2), (error.Code, reads));
    }

    [Fact]
    public async Task A_new_connection_waits_through_a_catch_up_of_many_timeouts()
    {
        _store.Stall = null;
        _store.Fault = new KvException(KvErrorCode.Timeout);
        var reads = 0;
        _store.BeforeRead = () => _store.IsReading = ++reads < 20;

        await new StartupGate(_store, _time).WaitUntilOpenAsync(default);

        Assert.Equal(20, reads);
    }

    [Fact]
    public async Task A_ZooKeeper_client_that_connects_early_gets_its_session()
    {
        _store.LeaderId = 0;
        await using var host = await ZooKeeperHost.StartAsync(_store);
        var connecting = ZkClient.ConnectAsync(host.Port);
        await _store.Stalled.Task.WaitAsync(TimeSpan.FromSeconds(30));

        _store.LeaderId = InMemoryKvStore.Self;
        _store.IsReading = false;
        _store.Stall!.SetResult();

        using var client = await connecting;
        await client.DoAsync(ZkRequest.Create("/a"));
    }

    [Fact]
    public async Task A_gRPC_client_that_waits_for_the_settings_gets_them_with_the_state()
    {
        await using var host = await ApiHost.StartAsync(store: _store);
        using var client = new TcpClient();
        await client.ConnectAsync(IPAddress.Loopback, host.Port);
        byte[] preface = [.. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, 0, 0, 0, 4, 0, 0, 0, 0, 0];
        await client.GetStream().WriteAsync(preface);
        var answer = new byte[9];
        var reading = client.GetStream().ReadExactlyAsync(answer).AsTask();

        // A later client that sends its request at once is served meanwhile.
        await host.Client.Health.CheckAsync(new(), deadline: DateTime.UtcNow.AddSeconds(30));
        Assert.False(reading.IsCompleted);

        _store.IsReading = false;
        _store.Stall!.SetResult();
        await reading.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(4, answer[3]);
    }

    [Fact]
    public async Task A_request_is_not_held_when_the_queue_of_the_store_is_full()
    {
        _store.Stall = null;
        _store.Fault = new KvException(KvErrorCode.Overloaded);

        var error = await Assert.ThrowsAsync<KvException>(() =>
            new StartupGate(_store, _time).PassAsync(StartupGate.MaxHold, default).AsTask()
        );

        Assert.Equal(KvErrorCode.Overloaded, error.Code);
    }
}
