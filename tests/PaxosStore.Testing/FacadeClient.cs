using System.Globalization;
using System.Net.ServerSentEvents;
using System.Text;
using System.Text.Json;

namespace PaxosStore.Testing;

/// <summary>Calls the HTTP facade. It sends each URL exactly as given, so that a test can name any key.</summary>
internal sealed class FacadeClient : IDisposable
{
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false, MaxResponseDrainSize = 0 })
    {
        Timeout = TimeSpan.FromSeconds(60),
    };

    /// <summary>Sends a request. The reply of a watch that has begun is still open, and has no body.</summary>
    public async Task<FacadeReply> SendAsync(
        string method,
        string url,
        byte[]? body,
        IEnumerable<(string Name, string Value)> headers,
        CancellationToken cancellation = default
    )
    {
        var raw = new Uri(url, new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true });
        using var request = new HttpRequestMessage(new HttpMethod(method), raw);
        request.Content = body is null ? null : new ByteArrayContent(body);
        foreach (var (name, value) in headers)
        {
            if (!request.Headers.TryAddWithoutValidation(name, value))
            {
                request.Content!.Headers.TryAddWithoutValidation(name, value);
            }
        }

        var response = await _http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead, cancellation);
        var isStream = response.Content.Headers.ContentType?.MediaType == "text/event-stream";
        return new FacadeReply(response, isStream ? [] : await response.Content.ReadAsByteArrayAsync(cancellation));
    }

    public void Dispose() => _http.Dispose();
}

/// <summary>A reply of the HTTP facade.</summary>
internal sealed class FacadeReply(HttpResponseMessage response, byte[] body) : IDisposable
{
    public int Status => (int)response.StatusCode;

    public byte[] Body => body;

    public string Text => Encoding.UTF8.GetString(body);

    public JsonElement Json => JsonElement.Parse(body);

    /// <summary>Gets the revision of the store that has answered.</summary>
    public long Revision => long.Parse(Header("PaxosStore-Revision")!, CultureInfo.InvariantCulture);

    /// <summary>Returns a header as it was sent, or null.</summary>
    public string? Header(string name) =>
        response.Headers.NonValidated.TryGetValues(name, out var values)
        || response.Content.Headers.NonValidated.TryGetValues(name, out values)
            ? values.ToString()
            : null;

    /// <summary>Reads the events of a watch with .NET's own parser, which drops an incomplete last one.</summary>
    public IAsyncEnumerable<SseItem<JsonElement>> ReadEvents(CancellationToken cancellation) =>
        SseParser
            .Create(response.Content.ReadAsStream(cancellation), static (_, data) => JsonElement.Parse(data))
            .EnumerateAsync(cancellation);

    public void Dispose() => response.Dispose();
}
