using System.Buffers;
using System.Buffers.Text;
using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api.Consul;

/// <summary>
/// One HTTP request by Consul's rules: how paths, parameters and bodies are read, and how answers are written.
/// </summary>
internal sealed class ConsulCall
{
    private static readonly JsonDocumentOptions Lenient = new()
    {
        AllowTrailingCommas = false,
        CommentHandling = JsonCommentHandling.Disallow,
    };

    private readonly HttpContext _http;
    private readonly List<(string Name, string Value)> _parameters = [];

    /// <exception cref="ConsulException">The query can't be decoded.</exception>
    internal ConsulCall(HttpContext http)
    {
        _http = http;
        var target = http.Features.Get<IHttpRequestFeature>()!.RawTarget;
        var mark = target.IndexOf('?', StringComparison.Ordinal);
        Query = mark < 0 ? "" : target[(mark + 1)..];

        // The server's own path keeps %2F, and loses bytes that are no UTF-8: keys hold both.
        Path = Unescape(mark < 0 ? target : target[..mark]);
        foreach (var part in Query.Split('&', StringSplitOptions.RemoveEmptyEntries))
        {
            var equals = part.IndexOf('=', StringComparison.Ordinal);
            _parameters.Add(equals < 0 ? (Decode(part), "") : (Decode(part[..equals]), Decode(part[(equals + 1)..])));
        }
    }

    internal string Method => _http.Request.Method;

    /// <summary>Decoded; each character stands for a byte.</summary>
    internal string Path { get; }

    /// <summary>As it was sent.</summary>
    internal string Query { get; }

    /// <summary>The kind of request; null until it is found.</summary>
    internal ConsulRoute? Route { get; set; }

    /// <summary>What follows the part of the path that names the request.</summary>
    internal byte[] Rest { get; set; } = [];

    /// <summary>The same as text.</summary>
    internal string RestText => Encoding.UTF8.GetString(Rest);

    /// <summary>Where the client calls from.</summary>
    internal IPAddress? Caller => _http.Connection.RemoteIpAddress;

    internal CancellationToken Gone => _http.RequestAborted;

    /// <summary>The token of the client, or null.</summary>
    internal string? Token
    {
        get
        {
            const string Bearer = "Bearer ";
            var headers = _http.Request.Headers;
            var authorization = headers.Authorization.ToString();
            string[] shown =
            [
                First("token") ?? "",
                headers["X-Consul-Token"].ToString(),
                authorization.StartsWith(Bearer, StringComparison.Ordinal) ? authorization[Bearer.Length..] : "",
            ];
            return shown.FirstOrDefault(token => token.Length > 0);
        }
    }

    /// <summary>
    /// An ACL token, which is a UUID; else the token or the password of a user; else the anonymous token.
    /// </summary>
    internal Credentials Credentials =>
        Token switch
        {
            null when Login is { } login => new Credentials(Login: login),
            null or "anonymous" => new Credentials { Secret = "" },
            var token => Guid.TryParseExact(token, "D", out _)
                ? new Credentials { Secret = token }
                : new Credentials(token),
        };

    private Login? Login
    {
        get
        {
            if (
                _http.Request.Headers.Authorization.ToString().Split(' ') is not ["Basic", var encoded]
                || !Base64.IsValid(encoded)
            )
            {
                return null;
            }

            return Encoding.UTF8.GetString(Convert.FromBase64String(encoded)).Split(':', 2) is [var user, var password]
                ? new Login(user, password)
                : null;
        }
    }

    /// <summary>
    /// Whether a web page may have caused the request. Over plain HTTP a page can suppress all of these headers but the
    /// user agent.
    /// </summary>
    internal bool IsFromBrowser =>
        _http.Request.Headers.UserAgent.ToString().StartsWith("Mozilla/", StringComparison.Ordinal)
        || Array.Exists(["Origin", "Referer", "Sec-Fetch-Site"], _http.Request.Headers.ContainsKey);

    /// <summary>The namespace that the client names, or empty.</summary>
    internal string Namespace => First("ns") ?? _http.Request.Headers["X-Consul-Namespace"].ToString();

    /// <summary>Whether the client prefers plain text where both are offered.</summary>
    internal bool WantsText =>
        First("format") == "text"
        || _http.Request.Headers.Accept.ToString().StartsWith("text/plain", StringComparison.Ordinal);

    /// <summary>A flag is on when its name is there, whatever its value.</summary>
    internal bool Has(string name) => _parameters.Exists(p => p.Name == name);

    /// <summary>The value of a parameter; null when it is not there.</summary>
    internal string? First(string name) => _parameters.Where(p => p.Name == name).Select(p => p.Value).FirstOrDefault();

    internal IEnumerable<string> All(string name) => _parameters.Where(p => p.Name == name).Select(p => p.Value);

    /// <summary>A number that is not negative; null when the parameter is not there or empty.</summary>
    /// <exception cref="ConsulException">It is none.</exception>
    internal ulong? Number(string name, Func<string, ConsulException> otherwise) =>
        First(name) switch
        {
            null or "" => null,
            var text => ulong.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
                ? number
                : throw otherwise(text),
        };

    /// <exception cref="ConsulException">It is larger than <paramref name="most"/> bytes.</exception>
    internal async ValueTask<byte[]> BodyAsync(int most)
    {
        if (_http.Request.ContentLength > most)
        {
            throw TooLarge(_http.Request.ContentLength.Value, most);
        }

        using var body = new MemoryStream();
        var buffer = ArrayPool<byte>.Shared.Rent(16 * 1024);
        try
        {
            for (int read; (read = await _http.Request.Body.ReadAsync(buffer, Gone)) > 0; )
            {
                if (body.Length + read > most)
                {
                    throw TooLarge(body.Length + read, most);
                }

                body.Write(buffer, 0, read);
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }

        return body.ToArray();
    }

    internal IFeatureCollection Features => _http.Features;

    /// <summary>The first JSON value of the body; null when the body is empty.</summary>
    /// <exception cref="ConsulException">It is no JSON.</exception>
    internal async ValueTask<JsonElement?> JsonAsync(int most, string errorPrefix = "Request decode failed: ")
    {
        var body = await BodyAsync(most);
        if (body.AsSpan().Trim(" \t\r\n"u8).IsEmpty)
        {
            return null;
        }

        try
        {
            // What follows the first value does not matter.
            var reader = new Utf8JsonReader(body, isFinalBlock: true, new JsonReaderState());
            reader.Read();
            reader.Skip();
            RequireValidStrings(body.AsSpan(0, (int)reader.BytesConsumed));
            using var document = JsonDocument.Parse(body.AsMemory(0, (int)reader.BytesConsumed), Lenient);
            return document.RootElement.Clone();
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw ConsulException.BadRequest(errorPrefix + e.Message);
        }
    }

    // The parser accepts invalid UTF-8 and lone surrogates. Only reading the string throws.
    private static void RequireValidStrings(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json);
        while (reader.Read())
        {
            if (reader.TokenType is JsonTokenType.String or JsonTokenType.PropertyName)
            {
                _ = reader.GetString();
            }
        }
    }

    internal void Header(string name, string value) => _http.Response.Headers[name] = value;

    internal Task JsonAsync(Action<Utf8JsonWriter> write, int status = StatusCodes.Status200OK)
    {
        var pretty = Has("pretty");
        var body = new ArrayBufferWriter<byte>(1024);
        using (var writer = new Utf8JsonWriter(body, new JsonWriterOptions { Indented = pretty, IndentSize = 4 }))
        {
            write(writer);
        }

        if (pretty)
        {
            body.Write("\n"u8);
        }

        return BytesAsync(body.WrittenMemory, "application/json", status);
    }

    /// <summary>Plain text without a newline.</summary>
    internal Task TextAsync(int status, string text) =>
        BytesAsync(Encoding.UTF8.GetBytes(text), text.Length == 0 ? null : "text/plain; charset=utf-8", status);

    internal Task RedirectAsync(string target)
    {
        Header("Location", target);
        var page =
            Method == HttpMethods.Get
                ? Encoding.UTF8.GetBytes($"<a href=\"{WebUtility.HtmlEncode(target)}\">Moved Permanently</a>.\n\n")
                : [];
        return BytesAsync(
            page,
            page.Length == 0 ? null : "text/html; charset=utf-8",
            StatusCodes.Status301MovedPermanently
        );
    }

    internal Task EmptyAsync(int status = StatusCodes.Status200OK) => BytesAsync(default, null, status);

    /// <summary>Begins an answer whose length is not known yet.</summary>
    internal Stream Begin(string contentType)
    {
        _http.Response.ContentType = contentType;
        return _http.Response.Body;
    }

    internal async Task BytesAsync(ReadOnlyMemory<byte> body, string? contentType, int status = StatusCodes.Status200OK)
    {
        _http.Response.StatusCode = status;
        _http.Response.ContentType = contentType;
        _http.Response.ContentLength = body.Length;
        if (!body.IsEmpty)
        {
            await _http.Response.Body.WriteAsync(body, Gone);
        }
    }

    private static ConsulException TooLarge(long size, int most) =>
        new(StatusCodes.Status413PayloadTooLarge, $"Request body({size} bytes) too large, max size: {most} bytes.");

    /// <exception cref="ConsulException">A percent sign is not followed by two digits.</exception>
    private static string Decode(string text) =>
        Encoding.UTF8.GetString(Encoding.Latin1.GetBytes(Unescape(text.Replace('+', ' '))));

    private static string Unescape(string text)
    {
        if (!text.Contains('%', StringComparison.Ordinal))
        {
            return text;
        }

        var bytes = new StringBuilder(text.Length);
        for (var i = 0; i < text.Length; i++)
        {
            if (text[i] != '%')
            {
                bytes.Append(text[i]);
            }
            else if (i + 2 >= text.Length || !char.IsAsciiHexDigit(text[i + 1]) || !char.IsAsciiHexDigit(text[i + 2]))
            {
                throw ConsulException.Fault("");
            }
            else
            {
                bytes.Append(
                    (char)
                        byte.Parse(text.AsSpan(i + 1, 2), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)
                );
                i += 2;
            }
        }

        return bytes.ToString();
    }
}
