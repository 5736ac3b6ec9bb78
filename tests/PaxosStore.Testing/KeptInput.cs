using System.Text;
using static PaxosStore.Testing.Http2Bytes;

namespace PaxosStore.Testing;

/// <summary>The input of one connection, which makes the web server keep memory that no running request has.</summary>
/// <param name="Name">The protocol, and what is kept.</param>
/// <param name="KeptBytes">The least that the web server keeps.</param>
internal sealed record KeptInput(string Name, long KeptBytes, byte[] Bytes)
{
    private const byte Complete = EndHeaders | EndStream;

    public static KeptInput UnfinishedHttp1 { get; } =
        new("HTTP/1 unfinished headers", LargeFieldsBytes, Ascii("GET /version HTTP/1.1\r\nHost: a\r\n" + LargeLines));

    public static IReadOnlyList<KeptInput> All { get; } =
    [
        UnfinishedHttp1,
        new(
            "HTTP/1 trailers",
            LargeFieldsBytes,
            Ascii(
                $"POST /v3/watch HTTP/1.1\r\nHost: 127.0.0.1\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n{LargeLines}\r\n"
            )
        ),
        Http2("unfinished headers", LargeFieldsBytes, Headers(1, 0, [.. Watch, .. LargeFields])),
        Http2("announced value", 250_000, Headers(1, 0, [.. Watch, 0x0F, 0x11, .. Length(250_000)])),
        Http2(
            "complete headers",
            32 * LargeFieldsBytes,
            Streams(32, id => Headers(id, EndHeaders, [.. Watch, .. LargeFields]))
        ),
        Http2(
            "trailers",
            10 * LargeFieldsBytes,
            [
                .. Streams(10, id => Headers(id, EndHeaders, Watch)),
                .. Streams(10, id => Headers(id, Complete, LargeFields)),
            ]
        ),
        Http2("rejected streams", 10 * LargeFieldsBytes, Streams(10, id => Headers(id, EndHeaders, LargeFields))),
        Http2(
            "replies that wait for a window",
            1_000 * 8_000,
            [.. ZeroWindow, .. Streams(1_000, id => Headers(id, Complete, Request("GET", "/version")))]
        ),
    ];

    private static string LargeLines => string.Concat(Enumerable.Repeat($"x: {new string('a', 3_000)}\r\n", 81));

    private static KeptInput Http2(string name, long keptBytes, byte[] frames) =>
        new("HTTP/2 " + name, keptBytes, [.. Preface, .. frames]);

    private static byte[] Ascii(string text) => Encoding.ASCII.GetBytes(text);
}
