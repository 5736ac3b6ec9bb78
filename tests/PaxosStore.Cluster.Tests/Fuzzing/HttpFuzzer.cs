using System.Text;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Sends HTTP/1.1 requests with malformed methods, paths, queries, versions and headers.</summary>
internal sealed class HttpFuzzer(FuzzTarget fuzzTarget) : Fuzzer
{
    private static readonly string[] Methods =
    [
        "GET",
        "POST",
        "PUT",
        "HEAD",
        "OPTIONS",
        "CONNECT",
        "TRACE",
        "PRI",
        "get",
        "",
        "G\tT",
        new('M', 300),
    ];
    private static readonly string[] Targets =
    [
        "/",
        "/health",
        "/health?serializable=true",
        "/health?exclude=NOSPACE&exclude=x",
        "/livez?verbose",
        "/readyz?exclude=data_corruption",
        "/readyz/",
        "/metrics",
        "/version",
        "/v3/kv/range",
        "/v3beta/kv/put",
        "/v3/kv/txn?x=y",
        "/v3/lease/leases",
        "/v3/maintenance/status",
        "/kv/fuzz/%ff//../a",
        "/kv/?key=fuzz%00",
        "/kv?prefix=fuzz&from=fuzz1&limit=9223372036854775807&revision=1",
        "/watch?key=fuzz&after=9223372036854775807",
        "/kv/fuzz?ttl=9000000000",
        "/renew/fuzz",
        "/txn",
        "/openapi.json",
        "/etcdserverpb.KV/Put",
        "/debug/vars",
        "*",
        "http://127.0.0.1/health",
        "//",
        "/../../etc/passwd",
        "/v3/%2e%2e/health",
        "/%00",
        "/%",
        "/%zz",
        "/%ff%fe",
        "/health#x",
        "/v3/kv/range;a=b",
        "\\",
        "/a b",
    ];

    private static readonly string[] Headers =
    [
        "Host: x",
        "Host: ",
        "Host: a\r\nHost: b",
        "Content-Length: 2",
        "Content-Length: -1",
        "Content-Length: 99999999999999999999",
        "Content-Length: 1\r\nContent-Length: 2",
        "Transfer-Encoding: chunked",
        "Transfer-Encoding: gzip, chunked",
        "Connection: close",
        "Connection: Upgrade\r\nUpgrade: websocket",
        "Upgrade: h2c\r\nHTTP2-Settings: AAMAAABk",
        "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==",
        "Sec-WebSocket-Protocol: Bearer, x",
        "Expect: 100-continue",
        "Content-Type: application/grpc",
        "Authorization: Bearer x",
        "Authorization: ",
        "Authorization: Basic eDp4",
        "If-Match: W/\"1\", \"2\", 3",
        "If-None-Match: *",
        "Origin: http://x",
        "Accept-Encoding: gzip",
        "Range: bytes=0-1",
        "X: " + new string('x', 9000),
        ": x",
        "X",
        "X\0: y",
    ];

    private static readonly byte[][] Tokens =
    [
        .. new[]
        {
            "\r\n",
            "\n",
            "%",
            "%00",
            "%2f",
            "..",
            "/",
            "?",
            "#",
            " ",
            "\t",
            "HTTP/1.1",
            "\r\n\r\n",
            ":",
        }.Select(Encoding.ASCII.GetBytes),
        [0xFF],
        [0],
    ];

    public override async Task<string?> AttackAsync(Random random)
    {
        var text = new StringBuilder();
        for (var requests = random.Next(1, 4); requests > 0; requests--)
        {
            Write(text, random);
        }

        var bytes = Mutator.Mutate(Encoding.Latin1.GetBytes(text.ToString()), random, maxMutations: 3, Tokens);
        await RawExchange.RunAsync(fuzzTarget.Port, bytes, abort: random.Next(8) == 0);
        return "HTTP/1.1";
    }

    private void Write(StringBuilder text, Random random)
    {
        var target = Targets[random.Next(Targets.Length)];
        if (random.Next(20) == 0)
        {
            target += new string('a', random.Next(20_000));
        }

        text.Append(random.Next(3) > 0 ? Methods[random.Next(2)] : Methods[random.Next(Methods.Length)])
            .Append(' ')
            .Append(target)
            .Append(' ');
        text.Append(random.Next(8) == 0 ? "HTTP/9.9" : "HTTP/1.1").Append("\r\nHost: x\r\n");
        if (fuzzTarget.AttackerToken() is { } token)
        {
            text.Append("Authorization: ").Append(token).Append("\r\n");
        }

        for (var n = random.Next(random.Next(10) == 0 ? 200 : 5); n > 0; n--)
        {
            text.Append(Headers[random.Next(Headers.Length)]).Append("\r\n");
        }

        text.Append("\r\n{}");
    }
}
