using System.Net.Http.Headers;
using System.Text;
using System.Text.RegularExpressions;

namespace PaxosStore.Testing.Differential;

/// <summary>A response from the JSON gateway.</summary>
/// <param name="Status">HTTP status.</param>
/// <param name="ContentType">Media type.</param>
/// <param name="Body">The body, or the requested number of lines.</param>
public sealed record JsonAnswer(int Status, string ContentType, string Body);

/// <summary>A minimal HTTP client for the JSON gateway.</summary>
public sealed partial class JsonApi(string endpoint)
{
    private static readonly HttpClient Http = new() { Timeout = TimeSpan.FromSeconds(20) };

    /// <summary>
    /// Posts a body and reads the whole answer, or the first <paramref name="lines"/> lines of an endless stream.
    /// </summary>
    public async Task<JsonAnswer> PostAsync(
        string path,
        string body,
        int lines = 0,
        string method = "POST",
        params (string Name, string Value)[] headers
    )
    {
        using var request = new HttpRequestMessage(new HttpMethod(method), endpoint + path)
        {
            Content = new ByteArrayContent(Encoding.UTF8.GetBytes(body)),
        };
        request.Content.Headers.ContentType = new MediaTypeHeaderValue("application/json");
        foreach (var (name, value) in headers)
        {
            request.Headers.TryAddWithoutValidation(name, value);
        }

        using var response = await Http.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        var answer = new JsonAnswer(
            (int)response.StatusCode,
            response.Content.Headers.ContentType?.ToString() ?? "",
            ""
        );
        if (lines == 0)
        {
            return answer with { Body = await response.Content.ReadAsStringAsync() };
        }

        using var reader = new StreamReader(await response.Content.ReadAsStreamAsync());
        return answer with { Body = await ReadLinesAsync(reader, lines) };
    }

    /// <summary>Sends a GET request.</summary>
    public async Task<JsonAnswer> GetAsync(string path)
    {
        using var response = await Http.GetAsync(endpoint + path);
        return new JsonAnswer(
            (int)response.StatusCode,
            response.Content.Headers.ContentType?.ToString() ?? "",
            await response.Content.ReadAsStringAsync()
        );
    }

    private static async Task<string> ReadLinesAsync(StreamReader reader, int lines)
    {
        using var limit = new CancellationTokenSource(TimeSpan.FromSeconds(5));
        var read = new StringBuilder();
        try
        {
            for (var i = 0; i < lines; i++)
            {
                read.Append(await reader.ReadLineAsync(limit.Token)).Append('\n');
            }
        }
        catch (OperationCanceledException)
        {
            read.Append("(silence)");
        }

        return read.ToString();
    }

    /// <summary>Returns the body without the IDs and terms that differ between clusters.</summary>
    public static string Comparable(string body) => Identities().Replace(body, "\"$1\":\"*\"");

    [GeneratedRegex("\"(cluster_id|member_id|raft_term|memberID)\":\"[0-9]+\"")]
    private static partial Regex Identities();
}
