using System.Data.Common;
using System.Globalization;

namespace PaxosStore.Client.Transport;

/// <summary>Reads options from text. Its errors never repeat a value, which may be a password.</summary>
internal static class ConnectionString
{
    private static readonly Dictionary<string, Action<PaxosStoreClientOptions, string>> Setters = new(
        StringComparer.OrdinalIgnoreCase
    )
    {
        ["Endpoints"] = (options, text) => options.Endpoints = SplitEndpoints(text),
        ["User"] = (options, text) => options.User = text,
        ["Password"] = (options, text) => options.Password = text,
        ["CaFile"] = (options, text) => options.CaFile = text,
        ["CertificateFile"] = (options, text) => options.CertificateFile = text,
        ["KeyFile"] = (options, text) => options.KeyFile = text,
        ["RequestTimeout"] = (options, text) => options.RequestTimeout = ParseDuration(text),
        ["AttemptTimeout"] = (options, text) => options.AttemptTimeout = ParseDuration(text),
        ["FailFast"] = (options, text) => options.FailFast = ParseBoolean(text),
    };

    internal static void Apply(string text, PaxosStoreClientOptions options)
    {
        if (!text.Contains('=', StringComparison.Ordinal))
        {
            options.Endpoints = SplitEndpoints(text);
            return;
        }

        var settings = new DbConnectionStringBuilder { ConnectionString = text };
        foreach (string name in settings.Keys)
        {
            if (!Setters.TryGetValue(name, out var set))
            {
                throw new ArgumentException(
                    $"The client has no option '{name}'. Use one of: {string.Join(", ", Setters.Keys)}."
                );
            }

            try
            {
                set(options, (string)settings[name]);
            }
            catch (FormatException e)
            {
                throw new ArgumentException($"The option '{name}' is invalid. {e.Message}", e);
            }
        }
    }

    private static List<string> SplitEndpoints(string text) =>
        [.. text.Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)];

    // Require a colon, because TimeSpan would read "15" as 15 days.
    private static TimeSpan ParseDuration(string text) =>
        text.Contains(':', StringComparison.Ordinal)
        && TimeSpan.TryParse(text, CultureInfo.InvariantCulture, out var duration)
            ? duration
            : throw new FormatException("Use a duration such as 00:00:15.");

    private static bool ParseBoolean(string text) =>
        bool.TryParse(text, out var value) ? value : throw new FormatException("Use true or false.");
}
