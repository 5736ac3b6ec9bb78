using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Testing;
using static PaxosStore.Testing.Expect;

namespace PaxosStore.Api.Tests.Etcd;

public sealed class RangeStreamTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync()
    {
        _api = await ApiHost.StartAsync(options => options.MaxRequestBytes = 4096);
        for (var i = 0; i < 300; i++)
        {
            await _api.Client.PutAsync($"k{i:d3}", new string('v', i));
        }
    }

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Theory]
    [InlineData(0, 0, false)]
    [InlineData(7, 0, false)]
    [InlineData(10, 0, true)]
    [InlineData(299, 0, false)]
    [InlineData(300, 0, false)]
    [InlineData(0, 100, false)]
    public async Task The_chunks_add_up_to_the_Range_response(long limit, long revision, bool keysOnly)
    {
        var request = new RangeRequest
        {
            Key = Bytes("k"),
            RangeEnd = Bytes("l"),
            Limit = limit,
            Revision = revision,
            KeysOnly = keysOnly,
        };
        var whole = await _api.Client.Kv.RangeAsync(request);
        var chunks = await StreamAsync(request);

        Assert.Equal(whole.Kvs, chunks.SelectMany(p => p.Kvs));
        Assert.Equal(
            (whole.Header.Revision, whole.Count, whole.More),
            (chunks[^1].Header.Revision, chunks[^1].Count, chunks[^1].More)
        );
        Assert.All(chunks.SkipLast(1), p =>
            Assert.True(p.Header is null && p is { Count: 0, More: false } && p.Kvs.Count > 0)
        );
        Assert.All(chunks, p => Assert.True(p.CalculateSize() < 3 * 4096));
    }

    [Fact]
    public async Task Concurrent_writes_do_not_affect_the_stream()
    {
        using var call = _api.Client.Kv.RangeStream(new RangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") });
        Assert.True(await call.ResponseStream.MoveNext(default));
        var keys = call.ResponseStream.Current.RangeResponse.Kvs.Count;
        await _api.Client.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Bytes("k"), RangeEnd = Bytes("l") });
        while (await call.ResponseStream.MoveNext(default))
        {
            keys += call.ResponseStream.Current.RangeResponse.Kvs.Count;
        }

        Assert.Equal(300, keys);
    }

    [Fact]
    public async Task One_chunk_is_sent_for_a_single_key_or_a_count_or_an_empty_result()
    {
        Assert.Single(Assert.Single(await StreamAsync(new RangeRequest { Key = Bytes("k001") })).Kvs);
        Assert.Equal(
            300,
            Assert
                .Single(
                    await StreamAsync(
                        new RangeRequest
                        {
                            Key = Bytes("k"),
                            RangeEnd = Bytes("l"),
                            CountOnly = true,
                        }
                    )
                )
                .Count
        );
        Assert.Empty(Assert.Single(await StreamAsync(new RangeRequest { Key = Bytes("x") })).Kvs);
    }

    [Fact]
    public async Task Unsupported_and_invalid_requests_are_rejected()
    {
        await AssertRejectedAsync(
            StatusCode.Unimplemented,
            "RangeStream does not support custom sort orders",
            new RangeRequest { Key = Bytes("k"), SortOrder = RangeRequest.Types.SortOrder.Descend }
        );
        await AssertRejectedAsync(
            StatusCode.Unimplemented,
            "RangeStream does not support revision filters",
            new RangeRequest { Key = Bytes("k"), MinModRevision = 3 }
        );
        await AssertRejectedAsync(StatusCode.InvalidArgument, "etcdserver: key is not provided", new RangeRequest());
        await AssertRejectedAsync(
            StatusCode.OutOfRange,
            "etcdserver: mvcc: required revision is a future revision",
            new RangeRequest { Key = Bytes("k"), Revision = 5000 }
        );
    }

    [Theory]
    [InlineData(0)]
    [InlineData(20)]
    public async Task A_sort_target_without_an_order_gives_the_keys_of_Range(long limit)
    {
        await _api.Client.PutAsync("k000", "newest");
        var request = new RangeRequest
        {
            Key = Bytes("k"),
            RangeEnd = Bytes("l"),
            Limit = limit,
            SortTarget = RangeRequest.Types.SortTarget.Mod,
        };

        var chunks = await StreamAsync(request);

        Assert.Equal((await _api.Client.Kv.RangeAsync(request)).Kvs, chunks.SelectMany(chunk => chunk.Kvs));
    }

    private Task AssertRejectedAsync(StatusCode code, string text, RangeRequest request) =>
        AssertRpcErrorAsync(code, text, () => StreamAsync(request));

    private async Task<List<RangeResponse>> StreamAsync(RangeRequest request)
    {
        var chunks = new List<RangeResponse>();
        using var call = _api.Client.Kv.RangeStream(request);
        while (await call.ResponseStream.MoveNext(default))
        {
            chunks.Add(call.ResponseStream.Current.RangeResponse);
        }

        return chunks;
    }
}
