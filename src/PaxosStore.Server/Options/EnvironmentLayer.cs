namespace PaxosStore.Server.Options;

/// <summary>Reads the options in environment variables.</summary>
internal static class EnvironmentLayer
{
    internal const string EtcdPrefix = "ETCD_";
    private const string OwnPrefix = "PAXOSSTORE_";

    // Variables that are common in etcd deployments but are not etcd flags, and the warning to log for each.
    private static readonly Dictionary<string, string> NonFlagVariables = new(StringComparer.Ordinal)
    {
        ["ETCD_UNSUPPORTED_ARCH"] = "",
        ["ETCD_ROOT_PASSWORD"] =
            "environment variable ETCD_ROOT_PASSWORD is ignored: anyone who can reach this member can "
            + "read and write until you run 'paxosctl user add root' and 'paxosctl auth enable'",
    };

    /// <exception cref="Node.NodeStartupException">A value is invalid.</exception>
    internal static OptionValues Read(IReadOnlyDictionary<string, string> environment, List<string> notices)
    {
        var values = new OptionValues();
        var unknown = new List<string>();
        var nearMisses = new List<string>();

        // Sort by name so that PAXOSSTORE_ variables override ETCD_ variables.
        foreach (var (variable, text) in environment.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            var prefix = variable.StartsWith(EtcdPrefix, StringComparison.Ordinal) ? EtcdPrefix : OwnPrefix;
            if (!variable.StartsWith(prefix, StringComparison.Ordinal) || OptionValue.Unquote(text).Length == 0)
            {
                continue;
            }

            var name = variable[prefix.Length..].ToLowerInvariant().Replace('_', '-');
            if (OptionTable.Find(name) is { } option)
            {
                values.Read(option, text, $"environment variable {variable}");
            }
            else if (NonFlagVariables.TryGetValue(variable, out var notice))
            {
                notices.AddRange(notice.Length > 0 ? [notice] : []);
            }
            else if (prefix == EtcdPrefix)
            {
                unknown.Add(variable);
            }
            // Other PAXOSSTORE_ variables belong to scripts and tests. Report only probable typing errors.
            else if (
                OptionTable.All.FirstOrDefault(o => NameSuggestions.GetEditDistance(name, o.Name) <= 2) is { } near
            )
            {
                nearMisses.Add(
                    $"environment variable {variable} has no effect; did you mean "
                        + $"{OwnPrefix}{near.Name.Replace('-', '_').ToUpperInvariant()}?"
                );
            }
        }

        if (unknown.Count > 0)
        {
            notices.Add($"{FormatMessagePrefix(unknown)} no effect: PaxosStore has no such option");
        }

        notices.AddRange(nearMisses);
        return values;
    }

    /// <summary>Formats the start of a message: "environment variable X has" or its plural.</summary>
    internal static string FormatMessagePrefix(IReadOnlyCollection<string> names) =>
        names.Count == 1
            ? $"environment variable {names.First()} has"
            : $"environment variables {string.Join(", ", names)} have";
}
