using Akka.Configuration;

namespace PaxosStore.AkkaNet;

internal static class ConfigExtensions
{
    /// <summary>Returns null for a missing or empty value.</summary>
    public static string? GetOptional(this Config config, string path) =>
        config.GetString(path, null) is { Length: > 0 } value ? value : null;
}
