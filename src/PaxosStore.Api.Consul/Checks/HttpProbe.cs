using System.Net;
using System.Text;
using System.Text.RegularExpressions;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>Sends the request of an HTTP check as Consul does.</summary>
internal sealed partial class HttpProbe(ProbeConnector connector, CheckDefinition definition, string runnerName)
{
    private const int MaxRequests = 10;

    // Stop reading a body after this size. It may be endless or highly compressed, and only the status code decides the
    // result.
    private const int MaxBodyBytes = 1 << 20;

    private readonly Uri _url = new(EmptyHost().Replace(definition.HTTP, "localhost"));
    private readonly string _method = definition.Method.IfEmpty("GET");

    internal async Task<ProbeResult> RunAsync(CancellationToken cancellation)
    {
        using var client = new HttpMessageInvoker(connector.CreateHandler(cancellation));
        var url = _url;
        var keepsMethod = true;
        Uri? referrer = null;

        // Follow redirects manually. The handler would drop the credentials and refuse redirects from HTTPS to HTTP.
        for (var sent = 0; sent < MaxRequests; sent++)
        {
            using var request = CreateRequest(sent == 0 ? GetUrlAsWritten() : url, keepsMethod);
            request.Headers.Referrer ??= referrer;
            using var response = await client.SendAsync(request, cancellation);
            var code = (int)response.StatusCode;
            var isRedirect = code is 301 or 302 or 303 or 307 or 308 && response.Headers.Location is not null;
            if (!isRedirect || definition.DisableRedirects)
            {
                return await ToResultAsync(response, cancellation);
            }

            var next = new Uri(url, response.Headers.Location!);
            var leavesTls = url.Scheme == Uri.UriSchemeHttps && next.Scheme != url.Scheme;
            referrer = leavesTls ? null : new UriBuilder(url) { UserName = "", Password = "" }.Uri;
            url = next;
            keepsMethod &= code is 307 or 308 || _method == "HEAD";
        }

        return new ProbeResult(CheckStatus.Critical, $"stopped after {MaxRequests} redirects");
    }

    /// <summary>Keeps the dot segments and escapes that <see cref="Uri"/> would rewrite.</summary>
    private Uri GetUrlAsWritten()
    {
        var target = Target().Match(definition.HTTP.Trim()).Groups["target"].Value;
        var escaped = UnsafeCharacters().Replace(target, match => Uri.EscapeDataString(match.Value));
        return new Uri(
            _url.GetLeftPart(UriPartial.Authority) + (escaped.StartsWith('/') ? escaped : "/" + escaped),
            new UriCreationOptions { DangerousDisablePathAndQueryCanonicalization = true }
        );
    }

    private HttpRequestMessage CreateRequest(Uri url, bool keepsMethod)
    {
        var request = new HttpRequestMessage(keepsMethod ? new HttpMethod(_method) : HttpMethod.Get, url);
        request.Version = url.Scheme == Uri.UriSchemeHttps ? HttpVersion.Version20 : HttpVersion.Version11;
        if (keepsMethod && definition.Body.Length > 0)
        {
            request.Content = new ByteArrayContent(Encoding.UTF8.GetBytes(definition.Body));
        }

        foreach (var (name, values) in GetHeaders(url))
        {
            if (values.Any(value => value.AsSpan().ContainsAny('\r', '\n')))
            {
                throw new FormatException($"invalid header field value for \"{name}\"");
            }

            if (!request.Headers.TryAddWithoutValidation(name, values))
            {
                request.Content ??= new ByteArrayContent([]);
                request.Content.Headers.TryAddWithoutValidation(name, values);
            }
        }

        return request;
    }

    private Dictionary<string, string[]> GetHeaders(Uri url)
    {
        var headers = new Dictionary<string, string[]>(StringComparer.OrdinalIgnoreCase)
        {
            ["User-Agent"] = ["Consul Health Check"],
            ["Accept"] = ["text/plain, text/*, */*"],
            ["Connection"] = ["close"],
        };
        if (url.UserInfo.Length > 0)
        {
            var login = url.UserInfo.Contains(':', StringComparison.Ordinal) ? url.UserInfo : url.UserInfo + ":";
            var encoded = Convert.ToBase64String(Encoding.UTF8.GetBytes(Uri.UnescapeDataString(login)));
            headers["Authorization"] = ["Basic " + encoded];
        }

        foreach (var (name, values) in definition.Header ?? [])
        {
            var isForOriginalHost = name.ToLowerInvariant() is "authorization" or "cookie" or "host";
            if (!isForOriginalHost || url.Host == _url.Host)
            {
                headers[name] = values;
            }
        }

        // Set this header last, so that a check's definition cannot override it. Members recognize probes by it.
        // Otherwise a client could point a check at a member's own port, and read keys from the check's output.
        headers[BrowserPolicy.ProbeHeader] = [Uri.EscapeDataString(runnerName)];
        return headers;
    }

    private async Task<ProbeResult> ToResultAsync(HttpResponseMessage response, CancellationToken cancellation)
    {
        var status = response switch
        {
            { IsSuccessStatusCode: true } => CheckStatus.Passing,
            { StatusCode: HttpStatusCode.TooManyRequests } => CheckStatus.Warning,
            _ => CheckStatus.Critical,
        };
        await using var body = await response.Content.ReadAsStreamAsync(cancellation);
        var tail = await ReadTailAsync(body, definition.OutputLimit, cancellation);
        var statusLine = $"{(int)response.StatusCode} {response.ReasonPhrase}";
        return new ProbeResult(status, $"HTTP {_method} {definition.HTTP}: {statusLine} Output: {tail}");
    }

    private static async Task<string> ReadTailAsync(Stream body, int maxBytes, CancellationToken cancellation)
    {
        var buffer = new byte[maxBytes + CheckDefinition.DefaultOutputSize];
        var length = 0;
        var total = 0;
        while (total < MaxBodyBytes && await body.ReadAsync(buffer.AsMemory(length), cancellation) is > 0 and var read)
        {
            total += read;
            var end = length + read;
            length = Math.Min(end, maxBytes);
            buffer.AsSpan(end - length, length).CopyTo(buffer);
        }

        return Encoding.UTF8.GetString(buffer, 0, length);
    }

    [GeneratedRegex(@"(?<=^https?://)(?=:\d+([/?#]|$))")]
    private static partial Regex EmptyHost();

    [GeneratedRegex("^[^/]*//[^/?#]*(?<target>[^#]*)")]
    private static partial Regex Target();

    // None of these may reach the request line: a space or a line break would end it.
    [GeneratedRegex("[^!-~]+")]
    private static partial Regex UnsafeCharacters();
}
