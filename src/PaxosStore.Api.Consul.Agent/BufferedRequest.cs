namespace PaxosStore.Api.Consul.Agent;

/// <summary>A request that can be sent more than once.</summary>
/// <param name="Method">The HTTP method.</param>
/// <param name="Target">The path and the query, as the client wrote them.</param>
/// <param name="Headers">The request headers.</param>
/// <param name="Body">The body.</param>
internal sealed record BufferedRequest(
    HttpMethod Method,
    string Target,
    IReadOnlyDictionary<string, string> Headers,
    byte[] Body
)
{
    private static readonly string[] RepeatablePrefixes = ["/v1/agent/", "/v1/internal/agent/", "/v1/session/renew/"];

    /// <summary>Whether the request may be sent again although a server may have applied it.</summary>
    internal bool IsRepeatable =>
        Method == HttpMethod.Get
        || RepeatablePrefixes.Any(prefix => Target.StartsWith(prefix, StringComparison.Ordinal));

    /// <summary>Keeps the escapes and dot segments of the target, because they can be part of a key.</summary>
    internal static Uri CreateUrl(string origin, string target) =>
        new(origin + target, new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });

    internal static async Task<BufferedRequest> FromAsync(
        HttpRequestMessage message,
        MemoryStream body,
        CancellationToken cancellation
    )
    {
        var target = message.RequestUri!.PathAndQuery;
        if (message.Content is not null)
        {
            await message.Content.CopyToAsync(body, cancellation);
        }

        var headers = message
            .Headers.NonValidated.Where(header => header.Key is not ("Host" or "Expect"))
            .ToDictionary(header => header.Key, header => header.Value.ToString());
        return new BufferedRequest(message.Method, target, headers, body.ToArray());
    }

    internal HttpRequestMessage ToMessage(Uri server)
    {
        // Without content, the HTTP client would repeat the request when its connection breaks. It could then apply a
        // write twice, or report a long query as unsent.
        var message = new HttpRequestMessage(Method, CreateUrl(server.GetLeftPart(UriPartial.Authority), Target))
        {
            Content = new ByteArrayContent(Body),
        };
        foreach (var (name, value) in Headers)
        {
            message.Headers.TryAddWithoutValidation(name, value);
        }

        return message;
    }
}
