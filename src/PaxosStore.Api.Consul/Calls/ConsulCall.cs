using System.Buffers;
using System.Globalization;
using System.Net;
using System.Text;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using PaxosStore.Api.Consul.AgentSupport;
using PaxosStore.Api.Consul.Filtering;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Consul.Calls;

/// <summary>One HTTP request and its response, read and written by Consul's rules.</summary>
/// <remarks>An agent has no <see cref="Account"/>, and overrides the members that its endpoints need.</remarks>
internal partial class ConsulCall
{
    private const string DecodeError = "Request decode failed: ";

    private readonly ConsulOptions _options;
    private readonly ILookup<string, string> _parameters;
    private byte[]? _body;

    /// <exception cref="ConsulException">The target has an invalid percent escape.</exception>
    internal ConsulCall(HttpContext http, ConsulOptions options)
    {
        Http = http;
        _options = options;
        var target = http.Features.Get<IHttpRequestFeature>()!.RawTarget.Split('?', 2);
        Path = RequestTarget.Unescape(target[0]);
        RawQuery = target.Length > 1 ? target[1] : "";
        _parameters = RequestTarget.ParseQuery(RawQuery);
    }

    internal HttpContext Http { get; }

    /// <summary>The memory and the time of the request.</summary>
    internal RequestAccount Account => field ??= RequestAccount.Of(Http);

    /// <summary>Whether the request has waited for a change, so that its duration says nothing.</summary>
    internal bool HasBlocked { get; set; }

    /// <summary>Gets or sets whether the request has taken a view of the state.</summary>
    internal bool HasRead { get; set; }

    /// <summary>The store for this client, or null before its first use.</summary>
    internal CallerStore? Store { get; set; }

    internal string Method => Http.Request.Method;

    /// <summary>The decoded path. Each character stands for one byte.</summary>
    internal string Path { get; }

    internal string RawQuery { get; }

    /// <summary>The size of the body, once it has been read.</summary>
    internal int BodyLength => _body?.Length ?? 0;

    /// <summary>The matched route, or null before routing.</summary>
    internal ConsulRoute? Route { get; set; }

    /// <summary>The verified agent that forwarded the request, or null.</summary>
    internal AgentIdentity? Agent { get; set; }

    /// <summary>The part of the path after the route's prefix, such as a key or a service name.</summary>
    internal byte[] ArgumentBytes => Encoding.Latin1.GetBytes(Path[Route!.Path.Length..]);

    /// <inheritdoc cref="ArgumentBytes"/>
    internal string Argument => Encoding.UTF8.GetString(ArgumentBytes);

    internal IHeaderDictionary Headers => Http.Request.Headers;

    internal IPAddress? RemoteAddress => Http.Connection.RemoteIpAddress;

    internal CancellationToken Aborted => Http.RequestAborted;

    /// <summary>Closes the connection, which also ends a write to a client that does not read.</summary>
    internal void Abort() => Http.Abort();

    /// <summary>The default token of the client's agent, else that of this member, else an empty string.</summary>
    internal string DefaultToken => Headers[AgentProtocol.DefaultTokenHeader].ToString().IfEmpty(_options.DefaultToken);

    /// <summary>The client's token, else the default token of its agent or this member, else an empty string.</summary>
    internal string Token =>
        OwnToken switch
        {
            "" when BasicLogin() is null && CertifiedUser() is null => DefaultToken,
            var token => token,
        };

    /// <summary>An ACL token (a UUID), a user's token, password or certificate, or else the anonymous token.</summary>
    internal Credentials Credentials =>
        Token switch
        {
            "" when BasicLogin() is { } login => new Credentials(Login: login),
            "" when CertifiedUser() is { } user => new Credentials(CertifiedUser: user),
            "" or "anonymous" => new Credentials { Secret = "" },
            var secret when ConsulIds.IsUuid(secret) => new Credentials
            {
                Secret = secret,
                IsDefault = OwnToken.Length == 0,
            },
            var token => new Credentials(token),
        } with
        {
            Api = ClientApi.Consul,
        };

    internal bool IsFromBrowser => BrowserPolicy.IsFromBrowser(Http.Request);

    internal bool IsFromProbe => Http.Request.Headers.ContainsKey(BrowserPolicy.ProbeHeader);

    /// <summary>The token that the client has sent, or an empty string.</summary>
    internal string OwnToken =>
        Parameter("token").IfEmpty(Headers["X-Consul-Token"].ToString()).IfEmpty(Authorization("Bearer "));

    protected int MaxRequestBytes => _options.MaxRequestBytes;

    /// <summary>Rejects a request for another namespace, partition or peer.</summary>
    internal void RequireDefaultScope()
    {
        RequireDefault("ns", Headers["X-Consul-Namespace"], "Namespaces are a Consul Enterprise feature");
        RequireDefault("partition", Headers["X-Consul-Partition"], "Partitions are a Consul Enterprise feature");
        RequireDefault("sameness-group", header: null, "Sameness groups are a Consul Enterprise feature");
        RequireDefault("sg", header: null, "Sameness groups are a Consul Enterprise feature");
        RequireDefault("peer", header: null, "Cluster peering is not supported by PaxosStore");

        void RequireDefault(string parameter, string? header, string reason)
        {
            if (Parameter(parameter).IfEmpty(header ?? "") is not ("" or "default"))
            {
                throw ConsulException.BadRequest($"Bad request: Invalid query parameter: \"{parameter}\" - {reason}");
            }
        }
    }

    internal string RequireArgument(string missingMessage) =>
        Argument is { Length: > 0 } argument ? argument : throw ConsulException.BadRequest(missingMessage);

    /// <summary>Whether a parameter is present. Most of Consul's flags ignore their value.</summary>
    internal bool Has(string name) => _parameters.Contains(name);

    /// <summary>Returns the first value of a parameter, or an empty string.</summary>
    internal string Parameter(string name) => _parameters[name].FirstOrDefault("");

    internal IEnumerable<string> Parameters(string name) => _parameters[name];

    /// <summary>Returns true if the filter parameter is absent or equals one of the values.</summary>
    internal bool Selects(string name, IEnumerable<string> values) =>
        Parameter(name).Length == 0 || values.Contains(Parameter(name), StringComparer.OrdinalIgnoreCase);

    /// <summary>Reads a Boolean parameter. A parameter without a value is true.</summary>
    internal bool Boolean(string name) =>
        Has(name)
        && (
            GoSyntax.ParseBool(Parameter(name).IfEmpty("true"))
            ?? throw ConsulException.BadRequest($"Invalid value for ?{name}")
        );

    /// <summary>Reads a numeric parameter. Returns 0 if it is missing, and null if it is invalid.</summary>
    internal ulong? Number(string name) =>
        ulong.TryParse(Parameter(name).IfEmpty("0"), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? number
            : null;

    /// <summary>Reads a duration parameter. Returns zero if it is missing, and null if it is invalid.</summary>
    internal TimeSpan? Duration(string name) => GoSyntax.ParseDuration(Parameter(name).IfEmpty("0"));

    /// <summary>Compiles <c>?filter=</c> for items of the given type.</summary>
    internal virtual Func<T, bool> Filter<T>() =>
        FilterParser.Parse(Parameter("filter"), ConsulJson.Contract<T>(), Account);

    internal ValueTask<byte[]> ReadBodyAsync() => ReadBodyAsync(MaxRequestBytes);

    internal async ValueTask<byte[]> ReadBodyAsync(int maxBytes)
    {
        // The handler may hold the view with which it authorized the caller, and a slow upload makes that view keep
        // compacted data in memory. Report the wait, so that the connection is charged for that data.
        Account.Connection.OnWaiting(true);
        Account.Connection.OnWaitingForClient(true);
        try
        {
            return _body ??= await ReceiveBodyAsync(maxBytes);
        }
        finally
        {
            Account.Connection.OnWaiting(false);
            Account.Connection.OnWaitingForClient(false);
        }
    }

    private async ValueTask<byte[]> ReceiveBodyAsync(int maxBytes)
    {
        using var body = new MemoryStream();
        await CopyBodyAsync(body, maxBytes, length =>
            Account.Memory.ChargeInput(MemoryFactors.PerBufferedByte * length)
        );
        return body.ToArray();
    }

    /// <summary>Copies the body, and reports each new length before the copy grows to it.</summary>
    protected async ValueTask CopyBodyAsync(MemoryStream body, int maxBytes, Action<long>? onGrowth)
    {
        CheckSize(Http.Request.ContentLength ?? 0);
        using var buffer = MemoryPool<byte>.Shared.Rent(16 * 1024);
        int read;
        while ((read = await Http.Request.Body.ReadAsync(buffer.Memory, Aborted)) > 0)
        {
            CheckSize(body.Length + read);
            onGrowth?.Invoke(body.Length + read);
            await body.WriteAsync(buffer.Memory[..read], Aborted);
        }

        void CheckSize(long size)
        {
            if (size > maxBytes)
            {
                throw ConsulException.TooLarge($"Request body({size} bytes) too large, max size: {maxBytes} bytes.");
            }
        }
    }

    /// <summary>Reads the body, and pays for decoding it as JSON.</summary>
    internal virtual async ValueTask<byte[]> ReadJsonBodyAsync()
    {
        var body = await ReadBodyAsync();
        await Account.BeginDecodingAsync(
            MemoryFactors.ConsulJsonCopies * DecodingCost.OfJson(new ReadOnlySequence<byte>(body))
        );
        return body;
    }

    internal async ValueTask<T> ReadJsonAsync<T>(string errorPrefix = DecodeError)
        where T : class =>
        await ReadOptionalJsonAsync<T>(errorPrefix) ?? throw ConsulException.BadRequest(errorPrefix + "EOF");

    /// <summary>Returns null if the body is empty or the JSON value null.</summary>
    internal async ValueTask<T?> ReadOptionalJsonAsync<T>(string errorPrefix = DecodeError)
        where T : class
    {
        var body = await ReadJsonBodyAsync();
        var json = body.AsSpan().Trim(" \t\r\n"u8);
        var isEmpty = json.IsEmpty || json.SequenceEqual("null"u8);
        return isEmpty ? null : RequestDecoder.Decode(json, ConsulJson.Contract<T>(), errorPrefix);
    }

    private string Authorization(string prefix)
    {
        var header = Headers.Authorization.ToString();
        return header.StartsWith(prefix, StringComparison.Ordinal) ? header[prefix.Length..] : "";
    }

    /// <summary>
    /// A certificate signs in only on request, because a proxy's certificate says nothing about its clients. For the
    /// same reason an agent's never does.
    /// </summary>
    private string? CertifiedUser() =>
        Headers.Authorization == "Certificate" && !Headers.ContainsKey(AgentSupport.AgentProtocol.NodeHeader)
            ? Credentials.GetCertifiedUser(Http)
            : null;

    private Login? BasicLogin() => Login.FromBasicHeader(Headers.Authorization.ToString());
}
