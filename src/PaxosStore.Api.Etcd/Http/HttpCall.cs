using System.Buffers;
using System.Globalization;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Api.Etcd.Http.Mapping;
using PaxosStore.Kv.Memory;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>The operations of the HTTP facade.</summary>
internal enum HttpOperation
{
    /// <summary>The path has no operation for the request's method.</summary>
    Unknown,
    Get,
    Put,
    Delete,
    Renew,
    Txn,
    List,
    Watch,
}

/// <summary>One request to the HTTP facade: its operation, its keys, its caller and its reply.</summary>
internal sealed class HttpCall
{
    internal const string WatchPath = "/watch";

    private const string KeysPath = "/kv";
    private const string RenewPath = "/renew";
    private const string TxnPath = "/txn";

    internal static readonly string[] Routes = [KeysPath, WatchPath, RenewPath, TxnPath];

    // The names of the IETF's draft, of Go's HTTP client, and of OASIS and Azure's libraries.
    private static readonly string[] IdempotencyHeaders =
    [
        "Idempotency-Key",
        "X-Idempotency-Key",
        "Repeatability-Request-ID",
    ];

    // Start at the zero byte, not at the empty key, which cannot exist. As in etcd, a permission for all keys starts
    // there, and would not cover a range that starts earlier.
    private static readonly KeyRange AllKeys = new(new byte[1], ReadOnlyMemory<byte>.Empty);

    private readonly HttpContext _http;
    private readonly string _route;
    private readonly string _path;
    private readonly string[][] _query;

    internal HttpCall(HttpContext http, Authenticator authenticator)
    {
        _http = http;
        _route = Routes.First(route => http.Request.Path.StartsWithSegments(route));

        // Request.Path can't name every key: it has lost its dot segments, and it spells "%2F" and "%252F" alike.
        var target = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget.Split('?', 2);
        var parameters = target.ElementAtOrDefault(1)?.Split('&', StringSplitOptions.RemoveEmptyEntries) ?? [];
        _path = target[0];
        _query = Array.ConvertAll(parameters, parameter => parameter.Split('=', 2));
        Operation = SelectOperation();
        OperationName = Operation.ToString().ToLowerInvariant();
        Account = RequestAccount.Of(http);
        Store = authenticator.For(
            ChangeSource.Http,
            () => Credentials.Of(http),
            isLong: Operation == HttpOperation.Watch,
            Account,
            Aborted
        );
        Mapped = http.Features.Get<MappedRequest>();
        if (Mapped is not null)
        {
            Store.Confine(Mapped.Caller);
        }

        // Any writer could store a script. If a browser ran it as a page of this port, the script could use the
        // dashboard and all keys with the rights of whoever opened it.
        var headers = http.Response.Headers;
        headers.XContentTypeOptions = "nosniff";
        headers.ContentSecurityPolicy = "default-src 'none'; sandbox";

        // A cache would answer with stale values, and keep secrets on its disk.
        headers.CacheControl = "no-store";
    }

    internal HttpOperation Operation { get; }

    internal string OperationName { get; }

    internal RequestAccount Account { get; }

    /// <summary>Gets the store, which checks the caller's credentials and permissions at each use.</summary>
    internal CallerStore Store { get; }

    /// <summary>Gets what an application's routes add to the request, or null on the member's own port.</summary>
    internal MappedRequest? Mapped { get; }

    /// <summary>Gets or sets the key or the prefix of the request, by which logs and counters name it.</summary>
    internal KeyRange Keys { get; set; }

    internal IHeaderDictionary Headers => _http.Request.Headers;

    internal HttpResponse Response => _http.Response;

    internal CancellationToken Aborted => _http.RequestAborted;

    /// <summary>Gets or sets whether the request is a watch whose stream has begun.</summary>
    internal bool IsStreaming { get; set; }

    /// <summary>Gets the size of the path and of both bodies, as far as their headers tell it.</summary>
    internal long TransferredBytes => _path.Length + (Headers.ContentLength ?? 0) + (Response.ContentLength ?? 0);

    /// <summary>Gets the part of the path after the route and its slash, still percent-encoded.</summary>
    private string KeyInPath => _path[Math.Min(_route.Length + 1, _path.Length)..];

    /// <summary>Checks the request's URL and headers, and reads <see cref="Keys"/> from it.</summary>
    /// <exception cref="HttpProblem">The request is invalid, or a health check has sent it.</exception>
    internal void Validate()
    {
        // A Consul client chooses the URL of a health check and reads its reply. It could otherwise read keys outside
        // of the Consul API's root, from a port that only the member can reach.
        if (Headers.ContainsKey(BrowserPolicy.ProbeHeader))
        {
            throw new HttpProblem(StatusCodes.Status403Forbidden, "A health check may not use keys. Check /readyz.");
        }

        if (_path != _route && !_path.StartsWith(_route + "/", StringComparison.Ordinal))
        {
            throw HttpProblem.BadRequest($"The path must begin with {_route}, spelled exactly so.");
        }

        if (Operation != HttpOperation.Unknown)
        {
            CheckParameterNames();
            CheckIdempotencyHeaders();
            Keys = ReadKeys();
        }
    }

    /// <summary>Returns the bytes of a query parameter, or null if it is absent.</summary>
    internal byte[]? GetBytes(string name) => Find(name) is { } text ? Decode(text) : null;

    /// <summary>Returns a query parameter that is a whole number, or null if it is absent.</summary>
    /// <exception cref="HttpProblem">It is no number of at least <paramref name="min"/>.</exception>
    internal long? GetNumber(string name, long min) => Find(name) is { } text ? ParseNumber(name, text, min) : null;

    /// <exception cref="HttpProblem">The text is no number of at least <paramref name="min"/>.</exception>
    internal static long ParseNumber(string name, string text, long min) =>
        long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min
            ? number
            : throw HttpProblem.BadRequest($"{name} must be a whole number of at least {min}.");

    /// <summary>Reads the whole body. Returns null as soon as it has more than <paramref name="maxBytes"/>.</summary>
    /// <exception cref="HttpProblem">The body is partial, compressed or has an invalid framing.</exception>
    internal async ValueTask<byte[]?> ReadBodyAsync(long maxBytes)
    {
        // Refuse partial and compressed bodies. The store would keep their bytes as they are, and later return them as
        // the whole value.
        if (Headers.ContentRange.Count > 0 || Headers.ContentEncoding is not ([] or ["identity"]))
        {
            throw HttpProblem.BadRequest("Send the whole body, without Content-Range and Content-Encoding.");
        }

        if (Headers.ContentLength > maxBytes)
        {
            return null;
        }

        var reader = _http.Request.BodyReader;
        try
        {
            while (true)
            {
                var read = await reader.ReadAsync(Aborted);
                var buffer = read.Buffer;
                if (buffer.Length <= maxBytes && !read.IsCompleted)
                {
                    reader.AdvanceTo(buffer.Start, buffer.End);
                    continue;
                }

                try
                {
                    // The web server holds the body once, and the command will hold it again.
                    Account.Memory.ChargeInput(MemoryFactors.PerCopiedByte * buffer.Length);
                    if (buffer.Length > maxBytes)
                    {
                        return null;
                    }

                    Mapped?.Body.DemandWhole(buffer.Length);
                    return buffer.ToArray();
                }
                finally
                {
                    reader.AdvanceTo(buffer.End);
                }
            }
        }
        catch (BadHttpRequestException e)
        {
            throw new HttpProblem(e.StatusCode, e.Message);
        }
        catch (Exception e) when (Mapped is not null && e is InvalidDataException or InvalidOperationException)
        {
            // The decoders of gzip and of Brotli report damaged input with these two types.
            throw HttpProblem.BadRequest($"A middleware of the application has failed to read the body: {e.Message}");
        }
    }

    /// <summary>Tells the client which revision of the store has answered, so that it can watch from there.</summary>
    internal void SetRevision(long revision) => Response.Headers["PaxosStore-Revision"] = $"{revision}";

    /// <summary>Tells the client for how many more seconds the key lives.</summary>
    internal void SetTtl(long seconds) => Response.Headers["PaxosStore-TTL"] = $"{seconds}";

    /// <summary>Sends a complete reply. The web server drops the body if the request is a HEAD.</summary>
    internal async Task SendAsync(string contentType, ReplyBuffer body)
    {
        Account.Memory.EndRead();
        Response.ContentType = contentType;
        Response.ContentLength = body.Length;
        await Response.StartAsync(Aborted);
        await body.SendAsync(Response.BodyWriter, Aborted);
    }

    /// <summary>Counts work of this request for <c>paxosctl top</c>.</summary>
    internal void Record(in RequestCounts counts) =>
        Store.Monitor.Record(Store.Client, OperationName, Keys.Start.Span, counts);

    internal HttpProblem MethodNotAllowed()
    {
        (Response.Headers.Allow, var advice) = _route switch
        {
            WatchPath => ("GET", "A watch needs the method GET."),
            RenewPath or TxnPath => ("POST", $"{_route} needs the method POST (curl -X POST)."),
            _ => (
                "GET, HEAD, PUT, DELETE",
                "Read a key with GET, write it with PUT (curl -X PUT), and delete it with DELETE."
            ),
        };
        return new HttpProblem(StatusCodes.Status405MethodNotAllowed, advice);
    }

    // Only "/kv" lists. A script whose variable is unset asks for "/kv/", and must not get all keys as its value.
    private HttpOperation SelectOperation() =>
        (_http.Request.Method, _route) switch
        {
            ("GET", WatchPath) => HttpOperation.Watch,
            ("GET" or "HEAD", KeysPath) when _path == KeysPath && Find("key") is null => HttpOperation.List,
            ("GET" or "HEAD", KeysPath) => HttpOperation.Get,
            ("PUT", KeysPath) => HttpOperation.Put,
            ("DELETE", KeysPath) => HttpOperation.Delete,
            ("POST", RenewPath) => HttpOperation.Renew,
            ("POST", TxnPath) => HttpOperation.Txn,
            _ => HttpOperation.Unknown,
        };

    /// <summary>
    /// Refuses a parameter that would have no effect. Otherwise <c>PUT /kv/a?cas=5</c> would write without a condition,
    /// and a mistyped <c>?prefx=a</c> would list all keys.
    /// </summary>
    private void CheckParameterNames()
    {
        string[] known = Operation switch
        {
            HttpOperation.List => ["prefix", "limit", "from", "revision"],
            HttpOperation.Watch => ["key", "prefix", "after"],
            HttpOperation.Put => ["key", "ttl"],
            HttpOperation.Txn => [],
            _ => ["key"],
        };
        var unused = known.ToHashSet(StringComparer.Ordinal);
        if (_query.FirstOrDefault(parameter => !unused.Remove(parameter[0])) is [var name, ..])
        {
            var advice = (Operation, name) switch
            {
                (HttpOperation.Txn, _) => "A transaction takes everything in its body.",
                (HttpOperation.Get, "prefix") => "To list keys, leave out the last slash: /kv?prefix=PREFIX.",
                (HttpOperation.Renew, "ttl") => "A renewal keeps the key's ttl. Put the key again to change it.",
                _ => $"A {OperationName} takes: {string.Join(", ", known)}. If a key contains \"?\", write it as %3F.",
            };
            throw HttpProblem.BadRequest(
                $"The parameter \"{RequestMonitor.Show(Encoding.UTF8.GetBytes(name))}\" is unknown or repeated. "
                    + advice
            );
        }
    }

    /// <summary>
    /// Refuses a write whose client expects the member to recognize a repeat. That client repeats the write after a
    /// timeout, and the store would apply it twice. Reads and renewals are safe to repeat anyway.
    /// </summary>
    private void CheckIdempotencyHeaders()
    {
        var changesKeys = Operation is HttpOperation.Put or HttpOperation.Delete or HttpOperation.Txn;
        if (changesKeys && Array.Find(IdempotencyHeaders, Headers.ContainsKey) is { } name)
        {
            throw HttpProblem.BadRequest(
                $"{name} is not supported, so a repeat would be applied again. Remove the header. To apply a write "
                    + "only once, send it as a transaction that also creates a key with the ID of the request, if that "
                    + "key does not exist."
            );
        }
    }

    private KeyRange ReadKeys()
    {
        // A plus sign stands for a space only in a query.
        var inPath = KeyInPath.Length > 0 ? Decode(KeyInPath.Replace("+", "%2B", StringComparison.Ordinal)) : null;
        var isKeyRequired = Operation is not (HttpOperation.List or HttpOperation.Watch or HttpOperation.Txn);
        return (inPath, GetBytes("key"), GetBytes("prefix")) switch
        {
            (not null, _, _) when _route == WatchPath => throw HttpProblem.BadRequest(
                "Name what to watch in the query: /watch?key=KEY or /watch?prefix=PREFIX."
            ),
            (not null, _, _) when _route == TxnPath => throw HttpProblem.BadRequest(
                "Send a transaction to /txn, and name its keys in the body."
            ),
            ({ } key, null, null) => KeyRange.SingleKey(key),
            (null, { Length: > 0 } key, null) => KeyRange.SingleKey(key),
            (null, null, { Length: > 0 } prefix) => KeyRange.Prefix(prefix),
            (null, null, _) when !isKeyRequired => AllKeys,
            (null, null or [], null) => throw HttpProblem.BadRequest(
                _route == WatchPath
                    ? "The key is empty. Name it: /watch?key=KEY."
                    : $"The key is empty. Name it: {_route}/KEY."
            ),
            _ => throw HttpProblem.BadRequest("The URL names its keys twice. Keep one of the path, key and prefix."),
        };
    }

    private string? Find(string name) =>
        Array.Find(_query, parameter => parameter[0] == name) is { } found ? found.ElementAtOrDefault(1) ?? "" : null;

    /// <summary>Decodes percent escapes to bytes, which need not be UTF-8.</summary>
    private static byte[] Decode(string text)
    {
        for (var at = text.IndexOf('%', StringComparison.Ordinal); at >= 0; at = text.IndexOf('%', at + 1))
        {
            if (!Uri.IsHexEncoding(text, at))
            {
                throw HttpProblem.BadRequest("Two hexadecimal digits must follow each %. Write a percent sign as %25.");
            }
        }

        var bytes = Encoding.UTF8.GetBytes(text);
        return WebUtility.UrlDecodeToBytes(bytes, 0, bytes.Length);
    }
}
