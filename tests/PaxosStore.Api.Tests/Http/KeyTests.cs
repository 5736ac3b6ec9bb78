using System.Globalization;
using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using Microsoft.OpenApi;
using PaxosStore.Api.Tests.Common;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Http;

/// <summary>Get, put and delete of the HTTP facade.</summary>
public class KeyTests : FacadeTest
{
    private const int MaxWriteBytes = 1_572_864;

    [Fact]
    public async Task A_key_is_written_read_and_deleted()
    {
        var put = await PutAsync("/kv/hello", "world");
        Assert.Equal((204, "\"2\""), (put.Status, put.Header("ETag")));

        await Api.Client.PutAsync("other");
        var get = await GetAsync("/kv/hello");
        Assert.Equal((200, "world", "\"2\"", 3), (get.Status, get.Text, get.Header("ETag"), get.Revision));

        var head = await SendAsync("HEAD", "/kv/hello", body: null);
        Assert.Equal((200, "", "5"), (head.Status, head.Text, head.Header("Content-Length")));

        Assert.Equal(204, (await SendAsync("DELETE", "/kv/hello", body: null)).Status);
        Assert.Equal(4, (await AssertRefusedAsync(404, "GET", "/kv/hello")).Revision);
        await AssertRefusedAsync(404, "DELETE", "/kv/hello");
    }

    /// <param name="target">The URL.</param>
    /// <param name="key">The key, with one character for each byte.</param>
    [Theory]
    [InlineData("/kv//service/demo/leader", "/service/demo/leader")]
    [InlineData("/kv/%2Fservice%2Fdemo", "/service/demo")]
    [InlineData("/kv/a//b/", "a//b/")]
    [InlineData("/kv//", "/")]
    [InlineData("/kv/a/../b", "a/../b")]
    [InlineData("/kv/kv/./%2E%2E/kv/.", "kv/./../kv/.")]
    [InlineData("/kv/a+b%20c%3F%23%252F", "a+b c?#%2F")]
    [InlineData("/kv/%FF%C3%A4", "\u00FF\u00C3\u00A4")]
    [InlineData("/kv/?key=..", "..")]
    [InlineData("/kv?key=%00a+b%2B=", "\0a b+=")]
    public async Task A_URL_names_the_same_key_as_the_etcd_API(string target, string key)
    {
        Assert.Equal(204, (await PutAsync(target, "v")).Status);

        var all = await Api.Client.Kv.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFrom(0), RangeEnd = ByteString.CopyFrom(0) }
        );
        Assert.Equal(Encoding.Latin1.GetBytes(key), Assert.Single(all.Kvs).Key.ToByteArray());
        Assert.Equal("v", (await GetAsync(target)).Text);
        Assert.Equal(204, (await SendAsync("DELETE", target, body: null)).Status);
    }

    [Theory]
    [InlineData(0)]
    [InlineData(70_000)]
    [InlineData(MaxWriteBytes - 1)]
    public async Task A_value_is_raw_bytes(int length)
    {
        var value = new byte[length];
        new Random(length).NextBytes(value);

        await SendAsync("PUT", "/kv/k", value, ("Content-Type", "application/x-www-form-urlencoded"));
        await SendAsync("PUT", "/kv/c", value, ("Transfer-Encoding", "chunked"));

        Assert.Equal(value, (await GetAsync("/kv/k")).Body);
        Assert.Equal(value, (await GetAsync("/kv/c")).Body);
    }

    [Theory]
    [InlineData("Expect", "100-continue")]
    [InlineData("Transfer-Encoding", "chunked")]
    public async Task A_value_above_the_limit_is_refused(string header, string value)
    {
        var reply = await SendAsync("PUT", "/kv/k", new byte[MaxWriteBytes], (header, value));

        Assert.Equal(413, reply.Status);
        Assert.Contains("--max-request-bytes", reply.Text, StringComparison.Ordinal);
        Assert.Equal(1, Api.Store.View.Revision);
    }

    [Fact]
    public async Task A_body_that_ends_early_or_is_malformed_writes_nothing()
    {
        using (var cut = new RawHttp(Port))
        {
            await cut.SendAsync(
                $"PUT {Root}/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\nExpect: 100-continue\r\n\r\n"
            );
            Assert.Equal("100", (await cut.ReadHeadAsync()).Status);
            await cut.SendAsync("half");
        }

        using var malformed = new RawHttp(Port);
        await malformed.SendAsync(
            $"PUT {Root}/kv/k HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\nzz\r\n"
        );
        Assert.Equal("400", (await malformed.ReadHeadAsync()).Status);

        await Api.StopAsync();
        Assert.Equal(1, Api.Store.View.Revision);
    }

    [Theory]
    [InlineData(400, "GET", "/kv/")]
    [InlineData(400, "GET", "/kv/?prefix=k")]
    [InlineData(400, "GET", "/kv?key=")]
    [InlineData(400, "PUT", "/kv/k?ttl=")]
    [InlineData(400, "PUT", "/kv/k?ttl=0")]
    [InlineData(400, "PUT", "/kv/k?ttl=1")]
    [InlineData(400, "PUT", "/kv/k?ttl=-5")]
    [InlineData(400, "PUT", "/kv/k?ttl=15s")]
    [InlineData(400, "PUT", "/kv/k?ttl=2.5")]
    [InlineData(400, "PUT", "/kv/k?ttl=9000000001")]
    [InlineData(400, "DELETE", "/kv/k?ttl=5")]
    [InlineData(400, "POST", "/renew/")]
    [InlineData(400, "POST", "/renew/k?ttl=5")]
    [InlineData(400, "POST", "/txn/k")]
    [InlineData(400, "POST", "/txn?key=k")]
    [InlineData(405, "PUT", "/renew/k")]
    [InlineData(405, "GET", "/txn")]
    [InlineData(400, "PUT", "/kv/")]
    [InlineData(400, "PUT", "/kv/?key=")]
    [InlineData(400, "DELETE", "/kv")]
    [InlineData(400, "DELETE", "/kv?prefix=k")]
    [InlineData(400, "PUT", "/kv/k?cas=5")]
    [InlineData(400, "PUT", "/kv/k?key=other")]
    [InlineData(400, "PUT", "/kv/?key=a&key=b")]
    [InlineData(400, "PUT", "/kv/100%")]
    [InlineData(400, "PUT", "/kv/%zz")]
    [InlineData(400, "PUT", "/KV/k")]
    [InlineData(400, "PUT", "/other/../kv/k")]
    [InlineData(400, "PUT", "/kv/k", "Content-Range", "bytes 0-0/2")]
    [InlineData(400, "PUT", "/kv/k", "Content-Encoding", "gzip")]
    [InlineData(400, "PUT", "/kv/k", "If-Match", "")]
    [InlineData(400, "PUT", "/kv/k", "If-Match", "\"-2\"")]
    [InlineData(400, "PUT", "/kv/k", "If-Match", "\"2-3\"")]
    [InlineData(400, "PUT", "/kv/k", "If-Match", "*, \"2\"")]
    [InlineData(400, "PUT", "/kv/k", "If-None-Match", "\"abc\"")]
    [InlineData(400, "DELETE", "/kv/k", "If-Match", "\"99999999999999999999\"")]
    [InlineData(400, "GET", "/kv?prefx=k")]
    [InlineData(400, "GET", "/kv?limit=0")]
    [InlineData(400, "GET", "/kv?revision=99")]
    [InlineData(400, "GET", "/kv?prefix=k&from=a")]
    [InlineData(400, "GET", "/watch?key=k&prefix=k")]
    [InlineData(400, "GET", "/watch?key=")]
    [InlineData(400, "GET", "/watch/k")]
    [InlineData(400, "GET", "/watch?after=99")]
    [InlineData(400, "GET", "/watch", "Last-Event-ID", "9223372036854775807")]
    [InlineData(400, "GET", "/watch", "Last-Event-ID", "abc")]
    [InlineData(405, "POST", "/kv/k")]
    [InlineData(405, "PUT", "/watch?key=k")]
    public async Task Bad_input_is_refused(int status, string method, string target, params string[] header)
    {
        await PutAsync("/kv/k", "v");
        await AssertRefusedAsync(status, method, target, header is [var name, var value] ? [(name, value)] : []);
    }

    /// <summary>The key <c>k</c> has the ETag "3" and had "2" before. The key <c>new</c> does not exist.</summary>
    [Theory]
    [InlineData("k", "\"3\"", null, true)]
    [InlineData("k", "3", null, true)]
    [InlineData("k", "\"2\", \"3\"", null, true)]
    [InlineData("k", "*", null, true)]
    [InlineData("k", "\"2\"", null, false)]
    [InlineData("k", "W/\"3\"", null, true)]
    [InlineData("k", "W/\"2\"", null, false)]
    [InlineData("k", "\"3-gzip\"", null, true)]
    [InlineData("k", "W/\"3--br-zstd\"", null, true)]
    [InlineData("k", "\"2-gzip\"", null, false)]
    [InlineData("k", null, "\"3-deflate\"", false)]
    [InlineData("k", null, "\"2\"", true)]
    [InlineData("k", null, "\"2\", W/\"3\"", false)]
    [InlineData("k", null, "*", false)]
    [InlineData("k", "*", "\"2\"", true)]
    [InlineData("k", "*", "\"3\"", false)]
    [InlineData("k", "\"2\"", "\"2\"", false)]
    [InlineData("new", null, "*", true)]
    [InlineData("new", null, "\"0\"", true)]
    [InlineData("new", "*", null, false)]
    [InlineData("new", "\"0\"", null, false)]
    [InlineData("new", "\"3\"", null, false)]
    public async Task A_write_happens_only_if_its_preconditions_hold(
        string key,
        string? match,
        string? none,
        bool holds
    )
    {
        await PutAsync("/kv/k", "first");
        await PutAsync("/kv/k", "second");
        (string, string)[] headers = [.. Header("If-Match", match), .. Header("If-None-Match", none)];

        if (holds)
        {
            Assert.Equal("\"4\"", (await PutAsync($"/kv/{key}", "third", headers)).Header("ETag"));
            Assert.Equal("third", (await GetAsync($"/kv/{key}")).Text);
            Assert.Equal(204, (await SendAsync("DELETE", $"/kv/{key}", body: null, ("If-Match", "\"4\""))).Status);
        }
        else
        {
            await AssertRefusedAsync(412, "PUT", $"/kv/{key}", headers);
            await AssertRefusedAsync(412, "DELETE", $"/kv/{key}", headers);
        }

        static (string, string)[] Header(string name, string? value) => value is null ? [] : [(name, value)];
    }

    [Fact]
    public async Task A_get_follows_its_preconditions()
    {
        await PutAsync("/kv/k", "v");

        var unchanged = await GetAsync("/kv/k", ("If-None-Match", "\"2\""));
        Assert.Equal((304, "\"2\""), (unchanged.Status, unchanged.Header("ETag")));
        Assert.Equal("v", (await GetAsync("/kv/k", ("If-None-Match", "\"1\""), ("If-Match", "\"2\""))).Text);
        await AssertRefusedAsync(412, "GET", "/kv/k", ("If-Match", "\"1\""));
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task Fifty_connections_that_count_by_compare_and_set_lose_no_increment()
    {
        await PutAsync("/kv/counter", "0");

        await Task.WhenAll(Enumerable.Range(0, 50).Select(_ => IncrementAsync()));

        Assert.Equal("50", (await GetAsync("/kv/counter")).Text);

        async Task IncrementAsync()
        {
            FacadeReply written;
            do
            {
                var seen = await GetAsync("/kv/counter");
                var next = int.Parse(seen.Text, CultureInfo.InvariantCulture) + 1;
                written = await PutAsync("/kv/counter", $"{next}", ("If-Match", seen.Header("ETag")!));
            } while (written.Status == 412);
        }
    }

    [Theory]
    [InlineData(KvErrorCode.Timeout, KvOutcome.Unknown, 504, "unknown")]
    [InlineData(KvErrorCode.Overloaded, KvOutcome.Unknown, 504, "unknown")]
    [InlineData(KvErrorCode.Stopped, KvOutcome.Unknown, 504, "unknown")]
    [InlineData(KvErrorCode.Timeout, KvOutcome.DidNotHappen, 503, "attempt-refused")]
    [InlineData(KvErrorCode.Overloaded, KvOutcome.DidNotHappen, 503, "attempt-refused")]
    public async Task A_problem_says_whether_the_write_may_have_happened(
        KvErrorCode code,
        KvOutcome outcome,
        int status,
        string expected
    )
    {
        Api.Store.Fault = new KvException(code, outcome);

        var problem = (await PutAsync("/kv/k", "v")).Json;

        Assert.Equal(status, problem.GetProperty("status").GetInt32());
        Assert.Equal(expected, problem.GetProperty("outcome").GetString());
        Assert.Equal($"{code}", problem.GetProperty("code").GetString());
    }

    [Theory]
    [InlineData("/kv/k")]
    [InlineData("/kv?prefix=k")]
    [InlineData("/watch?key=k")]
    public async Task A_member_without_a_quorum_answers_no_read(string target)
    {
        await PutAsync("/kv/k", "v");
        Api.Store.Fault = new KvException(KvErrorCode.Timeout);

        Assert.Equal("1", (await AssertRefusedAsync(503, "GET", target)).Header("Retry-After"));
    }

    [Fact]
    public async Task An_EventSource_gets_a_passing_problem_as_an_event_and_a_lasting_one_as_a_status()
    {
        var accept = ("Accept", "text/event-stream");
        await AssertRefusedAsync(400, "GET", "/watch?after=99", accept);
        Api.Store.Fault = new KvException(KvErrorCode.Timeout);

        using var reply = await GetAsync("/watch?key=k", accept);

        Assert.Equal(200, reply.Status);
        var problem = Assert.Single(await reply.ReadEvents(Limit).ToListAsync(Limit));
        Assert.Equal(("problem", 503), (problem.EventType, problem.Data.GetProperty("status").GetInt32()));
    }

    [Fact]
    public async Task A_full_store_refuses_puts_and_takes_deletes()
    {
        await PutAsync("/kv/k", "v");
        await Api.Client.Maintenance.AlarmAsync(
            new AlarmRequest { Action = AlarmRequest.Types.AlarmAction.Activate, Alarm = AlarmType.Nospace }
        );
        Assert.True(Api.Store.View.HasAlarm(AlarmKind.NoSpace));

        await AssertRefusedAsync(507, "PUT", "/kv/k");
        Assert.Equal(204, (await SendAsync("DELETE", "/kv/k", body: null, ("If-Match", "\"2\""))).Status);
    }

    [Fact]
    public async Task A_standard_validator_accepts_the_OpenAPI_document()
    {
        var (document, findings) = OpenApiDocument.Parse((await GetAsync("/openapi.json")).Text, "json");

        Assert.Empty(findings!.Errors.Concat(findings.Warnings));
        Assert.Empty(document!.Validate(ValidationRuleSet.GetDefaultRuleSet()));
        Assert.Equal(
            [
                "delete",
                "deleteByQuery",
                "get",
                "getByQuery",
                "list",
                "put",
                "putByQuery",
                "renew",
                "renewByQuery",
                "txn",
                "watch",
            ],
            document!.Paths.Values.SelectMany(path => path.Operations!.Values).Select(op => op.OperationId).Order()
        );
    }
}
