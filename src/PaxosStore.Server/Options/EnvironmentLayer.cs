using System.Text.RegularExpressions;

namespace PaxosStore.Server.Options;

/// <summary>Reads the options in environment variables.</summary>
internal static partial class EnvironmentLayer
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

    // The server sets the first itself, scripts/cluster.sh uses the second, and the tests use the third.
    private static readonly string[] ScriptVariables =
    [
        EtcdLauncher.Variable,
        "PAXOSSTORE_SERVER_DLL",
        "PAXOSSTORE_REQUIRE_ALL",
    ];

    /// <exception cref="MemberStartupException">A value is invalid.</exception>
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
            else if (IsServiceLink(variable, text) || ScriptVariables.Contains(variable))
            {
                continue;
            }
            else if (prefix == OwnPrefix && NameSuggestions.Find(name, OptionTable.All.Select(o => o.Name)) is { } near)
            {
                nearMisses.Add(
                    $"environment variable {variable} has no effect; did you mean "
                        + $"{OwnPrefix}{near.Replace('-', '_').ToUpperInvariant()}?"
                );
            }
            else
            {
                unknown.Add(variable);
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

    /// <summary>Returns whether Kubernetes has set the variable, for a service whose name has our prefix.</summary>
    private static bool IsServiceLink(string variable, string text) =>
        ServiceLinkPattern().IsMatch($"{variable}={text}");

    [GeneratedRegex(@"^\w+_(SERVICE_(HOST|PORT\w*)=|PORT_\d+_(TCP|UDP|SCTP)\w*=|PORT=(tcp|udp|sctp)://)")]
    private static partial Regex ServiceLinkPattern();
}
