using System.Globalization;
using System.Net;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace PaxosStore.Testing;

/// <summary>
/// A request to Consul's API. <c>{name}</c> stands for what an earlier answer gave under that name on the same side.
/// </summary>
/// <param name="Method">HTTP method.</param>
/// <param name="Target">Path and query.</param>
/// <param name="Body">The body, or null.</param>
/// <param name="Keeps">Name for the id or the index of the answer.</param>
public sealed record ConsulRequest(string Method, string Target, string? Body = null, string? Keeps = null)
{
    /// <inheritdoc/>
    public override string ToString() => $"{Method} {Target} {Body}".TrimEnd();
}

/// <summary>
/// One of two servers that are compared. Ids and indexes of both never match in number, but in relation: each is told
/// by the order in which it was first seen.
/// </summary>
public sealed partial class ConsulSide(Uri address) : IDisposable
{
    private readonly HttpClient _client = new(new SocketsHttpHandler { AllowAutoRedirect = false })
    {
        BaseAddress = address,
        Timeout = TimeSpan.FromSeconds(30),
    };
    private readonly Dictionary<string, string> _kept = [];
    private readonly Dictionary<string, string> _seen = [];
    private readonly Dictionary<string, (string Body, ulong Index)> _answers = [];

    private bool _isOrdered;

    /// <summary>Whether an answer that is another must have a higher index. Consul does not always keep that.</summary>
    public bool ProvesIndexes { get; init; }

    /// <summary>Forgets what was seen.</summary>
    public void Reset()
    {
        _kept.Clear();
        _seen.Clear();
        _answers.Clear();
    }

    /// <summary>What the server answers, in a form that can be compared.</summary>
    public async Task<string> AskAsync(ConsulRequest request, CancellationToken cancellation = default)
    {
        _isOrdered = !ConsulDifferences.HasNoOrder(request.Target);
        using var message = new HttpRequestMessage(
            new HttpMethod(request.Method),
            new Uri(Fill(request.Target), UriKind.Relative)
        );
        if (request.Body is not null)
        {
            message.Content = new ByteArrayContent(Encoding.UTF8.GetBytes(Fill(request.Body)));
        }

        using var response = await _client.SendAsync(message, cancellation);
        var body = await response.Content.ReadAsStringAsync(cancellation);
        var json = response.Content.Headers.ContentType?.MediaType == "application/json" ? JsonNode.Parse(body) : null;
        if (request.Keeps is { } name && Kept(json) is { } value)
        {
            _kept[name] = value;
        }

        var index = response.Headers.TryGetValues("X-Consul-Index", out var given)
            ? Index(request.Target, response.StatusCode, body, given.Single())
            : "";
        return $"{(int)response.StatusCode}{index} {response.Content.Headers.ContentType} "
            + $"{(json is null ? Texts(body) : Show(json))}";
    }

    /// <inheritdoc/>
    public void Dispose() => _client.Dispose();

    private string Index(string target, HttpStatusCode status, string body, string index)
    {
        if (status == HttpStatusCode.InternalServerError)
        {
            return "";
        }

        // Consul raises the index of the catalog's queries for changes elsewhere too, so it can't be compared.
        if (
            target.StartsWith("/v1/catalog", StringComparison.Ordinal)
            || target.StartsWith("/v1/health", StringComparison.Ordinal)
        )
        {
            var number = ulong.Parse(index, CultureInfo.InvariantCulture);
            var isOld =
                ProvesIndexes
                && _answers.TryGetValue(target, out var last)
                && last.Body != body
                && last.Index >= number;
            _answers[target] = (body, number);
            return isOld ? " an old index for a new answer" : " index";
        }

        // For what is not there Consul tells the last change of anything.
        return status == HttpStatusCode.OK ? " index " + Name("i", index) : " some index";
    }

    private string Fill(string text) =>
        Placeholder().Replace(text, match => _kept.GetValueOrDefault(match.Groups[1].Value, "0"));

    private static string? Kept(JsonNode? json) =>
        json switch
        {
            JsonObject created => created["ID"]?.ToString(),
            JsonArray { Count: > 0 } list => (list[0] as JsonObject)?["ModifyIndex"]?.ToString(),
            _ => null,
        };

    private string Show(JsonNode? json) =>
        json switch
        {
            null => "null",
            JsonArray list =>
                $"[{string.Join(", ", Ordered(list.Where(item => !ConsulDifferences.Hides(item))).Select(Show))}]",
            JsonObject item =>
                $"{{{string.Join(", ", item.Where(field => !ConsulDifferences.Hides(item, field.Key)).Select(Show))}}}",
            _ => Texts(json.ToJsonString()),
        };

    private IEnumerable<JsonNode?> Ordered(IEnumerable<JsonNode?> items) =>
        _isOrdered ? items : items.OrderBy(Key, StringComparer.Ordinal);

    private static string? Key(JsonNode? item)
    {
        if (item is not JsonObject found)
        {
            return item?.ToString();
        }

        var id = found["CheckID"] ?? (found["Service"] as JsonObject)?["ID"];
        return $"{(found["Node"] as JsonObject)?["Node"]} "
            + $"{id?.ToString() ?? found["CreateIndex"]?.ToString().PadLeft(20)}";
    }

    private string Show(KeyValuePair<string, JsonNode?> field)
    {
        var isIndex =
            field.Key.EndsWith("Index", StringComparison.Ordinal) && field.Key is not ("LockIndex" or "OpIndex");
        return $"{field.Key}: {(isIndex ? Name("i", field.Value!.ToString()) : Show(field.Value))}";
    }

    private string Texts(string text)
    {
        text = Uuid().Replace(ConsulDifferences.Shorten(text), match => Name("u", match.Value));
        return CurrentIndex()
            .Replace(text, match =>
                $"current modify index {Known(match.Groups[1].Value)} != {Known(match.Groups[2].Value)}"
            );
    }

    /// <summary>
    /// The revision that a transaction would have had is given to the next one here, but not by Consul.
    /// </summary>
    private string Known(string index) => _seen.GetValueOrDefault("i" + index, "new");

    private string Name(string kind, string value)
    {
        if (_seen.TryGetValue(kind + value, out var name))
        {
            return name;
        }

        name =
            kind
            + _seen
                .Keys.Count(key => key.StartsWith(kind, StringComparison.Ordinal))
                .ToString(CultureInfo.InvariantCulture);
        _seen.Add(kind + value, name);
        return name;
    }

    [GeneratedRegex(@"\{(\w+)\}")]
    private static partial Regex Placeholder();

    [GeneratedRegex("[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")]
    private static partial Regex Uuid();

    [GeneratedRegex(@"current modify index (\d+) != (\d+)")]
    private static partial Regex CurrentIndex();
}
