using System.Text.RegularExpressions;

namespace PaxosStore.Api.Consul;

/// <summary>Texts from clients, as programs in Go read them.</summary>
internal static class GoText
{
    /// <summary>A truth value; null when the text is none.</summary>
    internal static bool? Flag(string text) =>
        text switch
        {
            "1" or "t" or "T" or "true" or "TRUE" or "True" => true,
            "0" or "f" or "F" or "false" or "FALSE" or "False" => false,
            _ => null,
        };

    /// <summary>
    /// A pattern. It is matched without backtracking, as in Go: a client must not be able to keep a processor busy.
    /// </summary>
    /// <exception cref="ConsulException">The text is no pattern.</exception>
    internal static Regex Pattern(string text, string otherwise)
    {
        try
        {
            return new Regex(text, RegexOptions.NonBacktracking | RegexOptions.CultureInvariant);
        }
        catch (Exception e) when (e is ArgumentException or NotSupportedException)
        {
            throw ConsulException.Fault($"{otherwise}: {e.Message}");
        }
    }
}
