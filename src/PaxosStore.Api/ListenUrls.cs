using PaxosStore.Platform.Options;

namespace PaxosStore.Api;

/// <summary>Reads the listen URLs of an API that is off by default.</summary>
internal static class ListenUrls
{
    /// <summary>
    /// Returns the URLs of the option. Without any, an enabled API takes its default port on the client URLs' hosts.
    /// </summary>
    public static Uri[] Read(OptionValues values, OptionKey<Uri[]> option, bool isEnabled, int defaultPort)
    {
        var configured = values.Get(option);
        if (configured.Length > 0 || !isEnabled)
        {
            return configured;
        }

        var clientUrls = values.Get(OptionKeys.ListenClientUrls).DistinctBy(url => url.Host);
        return [.. clientUrls.Select(url => new UriBuilder(url) { Port = defaultPort }.Uri)];
    }
}
