using System.Text.RegularExpressions;
using PaxosStore.Kv.Memory;

namespace PaxosStore.Api.Consul;

/// <summary>
/// A client's regular expression. Like Go's, it never backtracks. Its automaton grows while it matches, so the request
/// is charged for compiling and for each match, until the request ends or the pattern is disposed.
/// </summary>
internal sealed class GoPattern : IDisposable
{
    private const int MaxLength = 1_024;
    private const int MaxSets = 80;

    private static readonly TimeSpan MatchTimeout = TimeSpan.FromSeconds(1);

    private readonly RequestAccount? _account;
    private readonly string _errorPrefix;
    private readonly Regex _regex;
    private long _chargedBytes;

    /// <exception cref="ConsulException">The pattern is invalid or too complex.</exception>
    public GoPattern(string pattern, string errorPrefix, RequestAccount? account)
    {
        _account = account;
        _errorPrefix = errorPrefix;

        // Compiling recurses into nested sets, and its cost grows steeply with the number of different sets.
        var sets = pattern.Distinct().Count() + pattern.Count(character => character is '[' or '\\');
        if (pattern.Length > MaxLength || sets > MaxSets)
        {
            throw Error(
                $"the pattern is too complex; use at most {MaxLength} characters, "
                    + $"and at most {MaxSets} different characters, classes and escapes"
            );
        }

        Charge(MemoryFactors.PatternBytes + (MemoryFactors.PerPatternSetPair * sets * sets));
        try
        {
            _regex = new Regex(
                GoPatternSyntax.ToDotNet(pattern),
                RegexOptions.NonBacktracking | RegexOptions.CultureInvariant,
                MatchTimeout
            );
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            throw Error(e.Message);
        }
    }

    /// <exception cref="ConsulException">The match takes too long.</exception>
    public bool IsMatch(string text) => Run(text, static (regex, text) => regex.IsMatch(text));

    /// <inheritdoc cref="IsMatch"/>
    public Match Match(string text) => Run(text, static (regex, text) => regex.Match(text));

    public void Dispose()
    {
        _account?.Memory.Release(_chargedBytes);
        _chargedBytes = 0;
    }

    // The cost of a match is not known in advance. The timeout bounds what one match takes before it is charged.
    private T Run<T>(string text, Func<Regex, string, T> match)
    {
        var allocated = GC.GetAllocatedBytesForCurrentThread();
        try
        {
            var result = match(_regex, text);
            Charge(GC.GetAllocatedBytesForCurrentThread() - allocated);
            _account?.Charge(0, text.Length);
            return result;
        }
        catch (RegexMatchTimeoutException)
        {
            throw Error($"the pattern is too complex for a text of {text.Length} characters");
        }
    }

    private void Charge(long bytes)
    {
        if (bytes > 0)
        {
            _account?.Memory.ChargeOrThrow(bytes);
            _chargedBytes += bytes;
        }
    }

    private ConsulException Error(string reason) => ConsulException.ServerError($"{_errorPrefix}: {reason}");
}
