using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Routing;

namespace PaxosStore.Api.Etcd.Http.Mapping;

/// <summary>Finds the URL that a request to an application would have had on the member's own port.</summary>
/// <remarks>
/// The routed path can't name every key, because it has lost its dot segments and spells "%2F" and "%252F" alike. The
/// client's own path can, but a middleware may have rewritten it to another key. So the client's spelling counts only
/// if it leads to the routed path.
/// </remarks>
internal static class MappedTarget
{
    /// <summary>Returns the path from the facade's route on, and the query.</summary>
    /// <exception cref="HttpProblem">The key is ambiguous.</exception>
    internal static string Find(HttpContext http)
    {
        // The pattern ends with the route and the key.
        var prefixLength = ((RouteEndpoint)http.GetEndpoint()!).RoutePattern.PathSegments.Count - 2;
        var routed = http.Request.Path.Value!.Split('/')[(prefixLength + 1)..];
        var rawPath = http.Features.GetRequiredFeature<IHttpRequestFeature>().RawTarget.Split('?', 2)[0];
        var raw = rawPath.Split('/');
        var decoded = Array.ConvertAll(raw, segment => PathString.FromUriComponent("/" + segment).Value![1..]);
        var firstDots = Array.FindIndex(decoded, segment => segment is "." or "..");
        var normal = RemoveDots(decoded);

        // Dot segments may occur only in the key, so the route has the same position in both spellings.
        var start = normal.Count - routed.Length;
        if (
            start > 0
            && (firstDots < 0 || start < firstDots)
            && decoded[start] == routed[0]
            && normal.Skip(start).SequenceEqual(routed)
        )
        {
            return $"/{string.Join('/', raw[start..])}{http.Request.QueryString.Value}";
        }

        return firstDots < 0 && !rawPath.Contains("%25", StringComparison.Ordinal)
            ? new PathString($"/{string.Join('/', routed)}").ToUriComponent() + http.Request.QueryString.Value
            : throw HttpProblem.BadRequest(
                "The application has rewritten this path, or removed its dot segments, and it no longer names one "
                    + "key. Name the key in the query instead, as in /kv?key=KEY."
            );
    }

    /// <summary>Resolves "." and ".." as a web server does (RFC 3986, section 5.2.4).</summary>
    private static List<string> RemoveDots(string[] segments)
    {
        var kept = new List<string>();
        foreach (var segment in segments)
        {
            if (segment == ".." && kept.Count > 1)
            {
                kept.RemoveAt(kept.Count - 1);
            }
            else if (segment is not ("." or ".."))
            {
                kept.Add(segment);
            }
        }

        return segments[^1] is "." or ".." ? [.. kept, ""] : kept;
    }
}
