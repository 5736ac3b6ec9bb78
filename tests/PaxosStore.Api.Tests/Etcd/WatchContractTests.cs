using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using Mvccpb;
using PaxosStore.Testing;
using static PaxosStore.Testing.Expect;
using CreateFilter = Etcdserverpb.WatchCreateRequest.Types.FilterType;

namespace PaxosStore.Api.Tests.Etcd;

public sealed class WatchContractTests : IAsyncLifetime
{
    private ApiHost _api = null!;
    private AsyncDuplexStreamingCall<WatchRequest, WatchResponse> _stream = null!;

    public async Task InitializeAsync()
    {
        _api = await ApiHost.StartAsync(o =>
        {
            o.WatchProgressInterval = TimeSpan.FromMilliseconds(300);
            o.MaxRequestBytes = 100_000;
        });
        _stream = _api.Client.Watch.Watch();
    }

    public async Task DisposeAsync()
    {
        _stream.Dispose();
        await _api.DisposeAsync();
    }

    [Fact]
    public async Task The_created_response_comes_first_and_has_the_current_revision()
    {
        await PutAsync("k", 3);
        await CreateAsync(new WatchCreateRequest { Key = Bytes("k"), StartRevision = 2 });
        var created = await NextAsync();
        Assert.Equal(
            (true, 0L, 4L, 0),
            (created.Created, created.WatchId, created.Header.Revision, created.Events.Count)
        );
        Assert.Equal([2L, 3L, 4L], (await NextAsync()).Events.Select(e => e.Kv.ModRevision));
    }

    [Fact]
    public async Task A_client_that_resumes_from_each_header_misses_no_event()
    {
        // The history is too large for one response.
        for (var i = 0; i < 24; i++)
        {
            await _api.Client.PutAsync("k", new string('x', 90_000));
        }

        var received = new List<long>();
        for (var next = 2L; next <= _api.Store.View.Revision; )
        {
            _stream.Dispose();
            _stream = _api.Client.Watch.Watch();
            await CreatedAsync(new WatchCreateRequest { Key = Bytes("k"), StartRevision = next });
            var response = await NextAsync();
            received.AddRange(response.Events.Select(e => e.Kv.ModRevision));
            next = response.Header.Revision + 1;
        }

        Assert.Equal(Enumerable.Range(2, 24).Select(revision => (long)revision), received);
    }

    [Fact]
    public async Task Events_carry_type_version_and_previous_value()
    {
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("k"), PrevKv = true });
        await PutAsync("k", 1);
        var put = Assert.Single((await NextAsync()).Events);
        Assert.Equal((Event.Types.EventType.Put, 2L, 1L), (put.Type, put.Kv.CreateRevision, put.Kv.Version));
        Assert.Null(put.PrevKv);
        await _api.Client.PutAsync("k", "w");
        Assert.Equal(Bytes("v"), (await NextAsync()).Events[0].PrevKv.Value);
        await _api.Client.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("k") });
        var delete = (await NextAsync()).Events[0];
        Assert.Equal(new KeyValue { Key = Bytes("k"), ModRevision = 4 }, delete.Kv);
        Assert.Equal((Event.Types.EventType.Delete, Bytes("w")), (delete.Type, delete.PrevKv.Value));
    }

    [Fact]
    public async Task Filters_drop_events_and_empty_batches()
    {
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("k"), Filters = { CreateFilter.Noput } });
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("k"), Filters = { CreateFilter.Nodelete } });
        await PutAsync("k", 1);
        Assert.Equal(1, (await NextAsync()).WatchId);
        await _api.Client.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("k") });
        Assert.Equal(0, (await NextAsync()).WatchId);
    }

    [Fact]
    public async Task An_invalid_watch_gets_one_response_with_Created_and_Canceled_set()
    {
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("k"), WatchId = 7 });
        (WatchCreateRequest Request, string Reason)[] refused =
        [
            (
                new WatchCreateRequest { Key = Bytes("k"), WatchId = 7 },
                "mvcc: duplicate watch ID provided on the WatchStream"
            ),
            (new WatchCreateRequest { Key = Bytes("k"), RangeEnd = Bytes("k") }, "mvcc: watcher range is empty"),
            (
                new WatchCreateRequest { Key = Bytes("k"), StartRevision = -1 },
                "etcdserver: mvcc: required revision has been compacted"
            ),
        ];
        foreach (var (request, reason) in refused)
        {
            await CreateAsync(request);
            var reply = await NextAsync();
            Assert.Equal((true, true, -1L, reason), (reply.Created, reply.Canceled, reply.WatchId, reply.CancelReason));
        }
    }

    [Fact]
    public async Task An_empty_key_with_an_open_end_watches_everything()
    {
        await CreatedAsync(new WatchCreateRequest { RangeEnd = ByteString.CopyFrom(0) });
        await PutAsync("anything", 1);
        Assert.Single((await NextAsync()).Events);
    }

    [Fact]
    public async Task A_watch_from_a_compacted_revision_is_created_and_then_canceled()
    {
        await PutAsync("k", 5);
        await _api.Client.Kv.CompactAsync(new CompactionRequest { Revision = 4 });
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("k"), StartRevision = 3 });
        var canceled = await NextAsync();
        Assert.Equal(
            (true, 4L, "", 0L),
            (canceled.Canceled, canceled.CompactRevision, canceled.CancelReason, canceled.WatchId)
        );
        Assert.Equal(0, canceled.Header.Revision);

        await CreatedAsync(new WatchCreateRequest { Key = Bytes("k"), StartRevision = 4 });
        Assert.Equal([4L, 5L, 6L], (await NextAsync()).Events.Select(e => e.Kv.ModRevision));
    }

    [Fact]
    public async Task A_compacted_watch_keeps_its_id_until_the_client_cancels_it()
    {
        await PutAsync("k", 5);
        await _api.Client.Kv.CompactAsync(new CompactionRequest { Revision = 4 });
        await CreatedAsync(
            new WatchCreateRequest
            {
                Key = Bytes("k"),
                StartRevision = 3,
                WatchId = 1,
            }
        );
        Assert.Equal(4, (await NextAsync()).CompactRevision);

        Assert.Equal(0, (await CreatedAsync(new WatchCreateRequest { Key = Bytes("a") })).WatchId);
        Assert.Equal(2, (await CreatedAsync(new WatchCreateRequest { Key = Bytes("a") })).WatchId);
        await CreateAsync(new WatchCreateRequest { Key = Bytes("a"), WatchId = 1 });
        Assert.Contains("duplicate watch ID", (await NextAsync()).CancelReason, StringComparison.Ordinal);

        await _stream.RequestStream.WriteAsync(
            new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 1 } }
        );
        var canceled = await NextAsync();
        Assert.Equal((true, 1L, 0L), (canceled.Canceled, canceled.WatchId, canceled.CompactRevision));
        Assert.Equal(1, (await CreatedAsync(new WatchCreateRequest { Key = Bytes("a"), WatchId = 1 })).WatchId);
    }

    [Fact]
    public async Task Cancel_ignores_unknown_ids_and_ids_are_not_reused()
    {
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("a") });
        await _stream.RequestStream.WriteAsync(
            new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 9 } }
        );
        await _stream.RequestStream.WriteAsync(
            new WatchRequest { CancelRequest = new WatchCancelRequest { WatchId = 0 } }
        );
        var canceled = await NextAsync();
        Assert.Equal((true, 0L, 0L), (canceled.Canceled, canceled.WatchId, canceled.CompactRevision));
        await PutAsync("a", 1);
        Assert.Equal(1, (await CreatedAsync(new WatchCreateRequest { Key = Bytes("a") })).WatchId);
    }

    [Fact]
    public async Task A_half_closed_stream_stays_open()
    {
        await CreateAsync(new WatchCreateRequest { Key = Bytes("k") });
        await _stream.RequestStream.CompleteAsync();
        Assert.True((await NextAsync()).Created);
        await PutAsync("k", 1);
        Assert.Single((await NextAsync()).Events);
    }

    [Fact]
    public async Task Large_responses_are_fragmented_on_request()
    {
        await CreatedAsync(
            new WatchCreateRequest
            {
                Key = Bytes("k"),
                RangeEnd = Bytes("l"),
                Fragment = true,
            }
        );
        var value = new string('x', 40_000);
        await _api.Client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = 1, TTL = 100 });
        for (var i = 0; i < 6; i++)
        {
            await _api.Client.PutAsync("k" + i, value, lease: 1);
        }

        for (var n = 0; n < 6; )
        {
            n += (await NextAsync()).Events.Count;
        }

        await CreatedAsync(
            new WatchCreateRequest
            {
                Key = Bytes("k"),
                RangeEnd = Bytes("l"),
                StartRevision = 2,
                Fragment = true,
            }
        );
        var parts = new List<(bool Fragment, int Count)>();
        do
        {
            var part = await NextAsync();
            Assert.True(part.CalculateSize() < 100_000);
            parts.Add((part.Fragment, part.Events.Count));
        } while (parts[^1].Fragment);
        Assert.Equal([(true, 2), (true, 2), (false, 2)], parts);
    }

    [Fact]
    public async Task A_progress_response_follows_the_events_of_all_watchers()
    {
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("a") });
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("b") });
        for (var round = 0; round < 50; round++)
        {
            await PutAsync("a", 1);
            await PutAsync("other", 1);
            await _stream.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });
            var seen = 0L;
            while (true)
            {
                var reply = await NextAsync();
                if (reply.WatchId == -1)
                {
                    Assert.Equal(3 + (2 * round), reply.Header.Revision);
                    Assert.Equal(2 + (2 * round), seen);
                    break;
                }

                seen = reply.Events[^1].Kv.ModRevision;
            }
        }
    }

    [Fact]
    public async Task A_watcher_gets_no_events_or_progress_before_its_start_revision()
    {
        await CreatedAsync(
            new WatchCreateRequest
            {
                Key = Bytes("k"),
                StartRevision = 5,
                ProgressNotify = true,
            }
        );
        await PutAsync("k", 2);
        await _stream.RequestStream.WriteAsync(new WatchRequest { ProgressRequest = new WatchProgressRequest() });

        // The notifications of a second watcher show that the first one has had its turns.
        var witness = await CreatedAsync(new WatchCreateRequest { Key = Bytes("quiet"), ProgressNotify = true });
        Assert.Equal(witness.WatchId, (await NextAsync()).WatchId);
        Assert.Equal(witness.WatchId, (await NextAsync()).WatchId);

        await PutAsync("k", 3);
        var reply = await NextAsync();
        while (reply.Events.Count == 0)
        {
            reply = await NextAsync();
        }

        Assert.Equal(5, reply.Events[0].Kv.ModRevision);
    }

    [Fact]
    public async Task Idle_watchers_get_periodic_progress_notifications_on_request()
    {
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("quiet"), ProgressNotify = true });
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("silent") });
        await PutAsync("other", 4);
        var progress = await NextAsync();
        while (progress.Header.Revision < 5)
        {
            progress = await NextAsync();
        }

        Assert.Equal((0L, 5L, 0), (progress.WatchId, progress.Header.Revision, progress.Events.Count));
    }

    /// <summary>
    /// Without progress notifications, a client that watches an idle prefix must reload it after reconnecting.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(2)]
    public async Task Progress_notifications_let_a_watcher_resume_after_a_compaction(long start)
    {
        await using var host = await ApiHost.StartAsync();
        using var quiet = host.Client.Watch.Watch();
        await quiet.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = Bytes("quiet"),
                    ProgressNotify = true,
                    StartRevision = start,
                },
            }
        );
        Assert.True(await quiet.ResponseStream.MoveNext(default));
        for (var i = 0; i < 20; i++)
        {
            await host.Client.PutAsync("busy");
        }

        await host.Client.Kv.CompactAsync(new CompactionRequest { Revision = 21 });
        Assert.True(await quiet.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(20)));
        var progress = quiet.ResponseStream.Current;
        Assert.Equal((0L, 21L, 0), (progress.WatchId, progress.Header.Revision, progress.Events.Count));

        using var resumed = host.Client.Watch.Watch();
        await resumed.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = Bytes("quiet"),
                    StartRevision = progress.Header.Revision + 1,
                },
            }
        );
        Assert.True(await resumed.ResponseStream.MoveNext(default));
        await host.Client.PutAsync("quiet");
        Assert.True(await resumed.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(20)));
        Assert.Equal(22, Assert.Single(resumed.ResponseStream.Current.Events).Kv.ModRevision);
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Only_the_matching_watcher_gets_an_event_among_thousands_on_one_stream()
    {
        const int watchers = 5000;
        var creating = Task.Run(async () =>
        {
            for (var i = 0; i < watchers; i++)
            {
                await CreateAsync(new WatchCreateRequest { Key = Bytes("k" + i) });
            }
        });
        for (var i = 0; i < watchers; i++)
        {
            Assert.Equal(i, (await NextAsync()).WatchId);
        }

        await creating;
        for (var i = 0; i < watchers; i += 500)
        {
            await PutAsync("k" + i, 1);
            Assert.Equal(i, (await NextAsync()).WatchId);
        }
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_slow_client_loses_no_events()
    {
        await CreatedAsync(new WatchCreateRequest { Key = Bytes("k") });
        var value = new string('x', 50_000);
        for (var i = 0; i < 400; i++)
        {
            await _api.Client.PutAsync("k", value);
        }

        var seen = new List<long>();
        while (seen.Count < 400)
        {
            seen.AddRange((await NextAsync()).Events.Select(e => e.Kv.ModRevision));
        }

        Assert.Equal(Enumerable.Range(2, 400).Select(i => (long)i), seen);
    }

    private Task CreateAsync(WatchCreateRequest request) =>
        _stream.RequestStream.WriteAsync(new WatchRequest { CreateRequest = request });

    private async Task<WatchResponse> CreatedAsync(WatchCreateRequest request)
    {
        await CreateAsync(request);
        var reply = await NextAsync();
        Assert.True(reply.Created && !reply.Canceled, reply.ToString());
        return reply;
    }

    private async Task<WatchResponse> NextAsync()
    {
        Assert.True(await _stream.ResponseStream.MoveNext(default).WaitAsync(TimeSpan.FromSeconds(10)));
        return _stream.ResponseStream.Current;
    }

    private async Task PutAsync(string key, int times)
    {
        for (var i = 0; i < times; i++)
        {
            await _api.Client.PutAsync(key);
        }
    }
}
