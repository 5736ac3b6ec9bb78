using System.Collections.Immutable;
using System.Globalization;
using System.Text.RegularExpressions;
using Microsoft.AspNetCore.Http;
using Microsoft.Net.Http.Headers;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api.Etcd.Http;

/// <summary>
/// The headers <c>If-Match</c> and <c>If-None-Match</c> of RFC 9110, section 13. The ETag of a key is the revision of
/// its last change. A property is null if the request lacks that header.
/// </summary>
internal readonly partial record struct Preconditions(ETagSet? IfMatch, ETagSet? IfNoneMatch)
{
    [GeneratedRegex("(?:--?(?:gzip|br|deflate|zstd))+$", RegexOptions.RightToLeft)]
    private static partial Regex CodingSuffix { get; }

    /// <exception cref="HttpProblem">A header is invalid.</exception>
    internal static Preconditions Parse(IHeaderDictionary headers) =>
        new(ETagSet.Parse(headers, HeaderNames.IfMatch), ETagSet.Parse(headers, HeaderNames.IfNoneMatch));

    internal static string FormatETag(long revision) => $"\"{revision}\"";

    /// <summary>Returns the revision that an ETag names, or null if the text is no ETag of this store.</summary>
    /// <remarks>
    /// A shell easily drops the quotes, so a bare number counts too. So does a weak tag, unlike in RFC 9110: a proxy
    /// that compresses a value marks its ETag as weak, but the tag still names one exact version of the key. For
    /// the same reason a tag may end with a content coding, as in Apache's <c>"42-gzip"</c>.
    /// </remarks>
    internal static long? ParseETag(string tag)
    {
        var digits = HeaderUtilities.RemoveQuotes(tag.StartsWith("W/", StringComparison.Ordinal) ? tag[2..] : tag);
        var isNumber = long.TryParse(
            CodingSuffix.Replace(digits.ToString(), ""),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out var revision
        );
        return isNumber ? revision : null;
    }

    /// <summary>Wraps a write into transactions that run it only if the preconditions hold for its key.</summary>
    internal KvOp Guard(KeyRange key, KvOp write)
    {
        // A transaction can only ask whether all of its comparisons hold, so both headers ask "does no tag match?".
        // If-Match then writes in the failure branch.
        if (IfMatch is { } required)
        {
            write = new TxnOp(required.MatchesNone(key), Success: [], Failure: [write]);
        }

        return IfNoneMatch is { } excluded ? new TxnOp(excluded.MatchesNone(key), [write], Failure: []) : write;
    }

    /// <summary>
    /// Returns the result of the write that <see cref="Guard"/> has wrapped, or null if it did not run.
    /// </summary>
    internal static KvOpResult? Unwrap(KvOpResult result) =>
        result switch
        {
            TxnResult { Responses: [var inner] } => Unwrap(inner),
            TxnResult => null,
            _ => result,
        };
}

/// <summary>The entity tags of one header.</summary>
/// <param name="Revisions">
/// The revisions that the tags name, or null for <c>*</c>, which matches any existing key.
/// </param>
internal sealed record ETagSet(IReadOnlyList<long>? Revisions)
{
    // Each tag becomes a comparison that every member evaluates, so limit their number.
    private const int MaxTags = 32;

    /// <summary>Reads a header. Returns null if the request lacks it.</summary>
    /// <exception cref="HttpProblem">The header holds anything but <c>*</c> or ETags of this store.</exception>
    internal static ETagSet? Parse(IHeaderDictionary headers, string name)
    {
        if (!headers.TryGetValue(name, out var values))
        {
            return null;
        }

        var tags = values.ToString().Split(',', MaxTags + 1, StringSplitOptions.TrimEntries);
        if (tags is ["*"])
        {
            return new ETagSet(Revisions: null);
        }

        var revisions = new List<long>();
        foreach (var tag in tags)
        {
            // A header that can't be read must not count as absent, or a compare-and-set would overwrite any value.
            if (tags.Length > MaxTags || Preconditions.ParseETag(tag) is not { } revision)
            {
                throw HttpProblem.BadRequest(
                    $"{name} must be * or up to {MaxTags} ETags from earlier replies, such as {name}: \"42\"."
                );
            }

            // No key has the revision 0, but a missing key would compare as equal to it.
            if (revision > 0)
            {
                revisions.Add(revision);
            }
        }

        return new ETagSet(revisions);
    }

    /// <summary>Returns whether a tag matches a key that exists.</summary>
    internal bool Matches(long modRevision) => Revisions?.Contains(modRevision) ?? true;

    /// <summary>Returns comparisons that all hold exactly if no tag matches the key.</summary>
    internal ImmutableArray<Comparison> MatchesNone(KeyRange key) =>
        Revisions is null
            ? [Compare(key, CompareResult.Equal, 0)]
            : [.. Revisions.Select(revision => Compare(key, CompareResult.NotEqual, revision))];

    private static Comparison Compare(KeyRange key, CompareResult relation, long revision) =>
        new(key, CompareTarget.Mod, relation, revision, Value: default);
}
