using System.Buffers;
using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Consul.Calls;

internal partial class ConsulCall
{
    /// <summary>Gets the size of the reply's body, once it has been sent.</summary>
    internal long ReplyLength { get; private set; }

    internal void SetHeader(string name, string value) => Http.Response.Headers[name] = value;

    /// <summary>Sends a model of any size.</summary>
    internal virtual async Task WriteJsonAsync<T>(T value, int status = StatusCodes.Status200OK)
    {
        using var body = OpenReply("application/json", status);
        await ConsulJson.WriteAsync(new ReplyPipe(body), value, Has("pretty"), Aborted);
        ReplyLength = body.Length;
        await body.CompleteAsync();
    }

    /// <summary>Sends JSON of any size.</summary>
    /// <param name="write">Writes one JSON value.</param>
    /// <param name="values">The <see cref="ReplyStream.Values"/>.</param>
    /// <param name="status">The status.</param>
    internal async Task StreamJsonAsync(
        Func<JsonReply, ValueTask> write,
        IEnumerable<StoredValue> values,
        int status = StatusCodes.Status200OK
    )
    {
        using var body = OpenReply("application/json", status);
        body.Values = values;
        var isPretty = Has("pretty");
        var json = new Utf8JsonWriter(
            body,
            new JsonWriterOptions
            {
                Encoder = GoJsonEncoder.Instance,
                Indented = isPretty,
                IndentSize = 4,
            }
        );
        await write(new JsonReply(json, body));
        await json.DisposeAsync();
        body.Write(isPretty ? "\n"u8 : []);
        ReplyLength = body.Length;
        await body.CompleteAsync();
    }

    internal Task WriteEmptyAsync(int status = StatusCodes.Status200OK) => WriteAsync(default, null, status);

    internal Task WriteTextAsync(string text, string contentType, int status) =>
        WriteAsync(Encoding.UTF8.GetBytes(text), contentType, status);

    internal virtual async Task WriteAsync(
        StoredValue content,
        string? contentType,
        int status = StatusCodes.Status200OK
    )
    {
        using var body = OpenReply(contentType, status);
        body.WriteValue(content);
        ReplyLength = body.Length;
        await body.CompleteAsync();
    }

    /// <summary>Redirects to another path with the same query.</summary>
    internal Task RedirectAsync(string path)
    {
        var query = RawQuery.Length > 0 ? "?" + RawQuery : "";
        var segments = path.Split('/').Select(segment => Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(segment)));
        var target = string.Join('/', segments.Select(Uri.EscapeDataString)) + query;
        SetHeader("Location", target);
        if (Method != HttpMethods.Get)
        {
            return WriteEmptyAsync(StatusCodes.Status301MovedPermanently);
        }

        var page = $"<a href=\"{WebUtility.HtmlEncode(target)}\">Moved Permanently</a>.\n\n";
        return WriteTextAsync(page, "text/html; charset=utf-8", StatusCodes.Status301MovedPermanently);
    }

    /// <summary>Starts a response of unknown length.</summary>
    internal Stream StartStream(string contentType)
    {
        Http.Response.ContentType = contentType;
        return Http.Response.Body;
    }

    private HttpReplyStream OpenReply(string? contentType, int status)
    {
        Http.Response.StatusCode = status;
        Http.Response.ContentType = contentType;
        return new HttpReplyStream(Http, Http.Response.BodyWriter, Account, Aborted);
    }
}
