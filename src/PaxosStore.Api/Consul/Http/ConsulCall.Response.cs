using System.Buffers;
using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using PaxosStore.Api.Consul.Model;

namespace PaxosStore.Api.Consul.Http;

internal sealed partial class ConsulCall
{
    internal void SetHeader(string name, string value) => _http.Response.Headers[name] = value;

    internal Task WriteJsonAsync<T>(T value, int status = StatusCodes.Status200OK)
    {
        var isPretty = Has("pretty");
        var body = new ReplyBuffer(Account);
        using (var writer = new Utf8JsonWriter(body, new JsonWriterOptions { Indented = isPretty, IndentSize = 4 }))
        {
            JsonSerializer.Serialize(writer, value, ConsulJson.Contract<T>());
        }

        if (isPretty)
        {
            body.Write("\n"u8);
        }

        return SendAsync(body, "application/json", status);
    }

    internal Task WriteEmptyAsync(int status = StatusCodes.Status200OK) => WriteAsync(default, null, status);

    internal Task WriteTextAsync(string text, string contentType, int status) =>
        WriteAsync(Encoding.UTF8.GetBytes(text), contentType, status);

    internal Task WriteAsync(ReadOnlyMemory<byte> body, string? contentType, int status = StatusCodes.Status200OK)
    {
        var buffer = new ReplyBuffer(Account);
        if (!body.IsEmpty)
        {
            buffer.Write(body.Span);
        }

        return SendAsync(buffer, contentType, status);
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
        _http.Response.ContentType = contentType;
        return _http.Response.Body;
    }

    private async Task SendAsync(ReplyBuffer body, string? contentType, int status)
    {
        _http.Response.StatusCode = status;
        _http.Response.ContentType = contentType;
        _http.Response.ContentLength = body.Length;
        if (body.Length > 0)
        {
            await body.SendAsync(_http.Response.BodyWriter, Aborted);
        }
    }
}
