using System.Text.RegularExpressions;

namespace PaxosStore.Server.Options;

/// <summary>Reads the options in environment variables.</summary>
internal static partial class EnvironmentLayer
{
    internal const string EtcdPrefix = "ETCD_";
    private const string OwnPrefix = "PAXOSSTORE_";

    // These get no warning. The first is etcd's, the server sets the second itself, scripts/cluster.sh uses the third,
    // and the tests use the fourth.
    private static readonly string[] ScriptVariables =
    [
        "ETCD_UNSUPPORTED_ARCH",
        EtcdLauncher.Variable,
        "PAXOSSTORE_SERVER_DLL",
        "PAXOSSTORE_REQUIRE_ALL",
    ];

    /// <exception cref="MemberStartupException">A value is invalid, or a restriction would have no effect.</exception>
    internal static OptionValues Read(IReadOnlyDictionary<string, string> environment, Notices notices)
    {
        var values = new OptionValues();

        // Sort by name so that PAXOSSTORE_ variables override ETCD_ variables.
        foreach (var (variable, text) in environment.OrderBy(pair => pair.Key, StringComparer.Ordinal))
        {
            if (OptionValue.Unquote(text).Length == 0)
            {
                continue;
            }

            ForeignVariables.RequireNoRestriction(variable, OptionValue.Unquote(text));
            var prefix = variable.StartsWith(EtcdPrefix, StringComparison.Ordinal) ? EtcdPrefix : OwnPrefix;
            if (!variable.StartsWith(prefix, StringComparison.Ordinal))
            {
                continue;
            }

            var name = ToOptionName(variable[prefix.Length..]);
            if (OptionTable.Find(name) is { } option)
            {
                values.Read(option, text, $"environment variable {variable}");
            }
            else if (IsServiceLink(variable, text) || ScriptVariables.Contains(variable))
            {
                continue;
            }
            else if (prefix == OwnPrefix && NameSuggestions.Find(name, OptionTable.All.Select(o => o.Name)) is { } near)
            {
                var message =
                    $"environment variable {variable} has no effect; did you mean "
                    + $"{OwnPrefix}{near.Replace('-', '_').ToUpperInvariant()}?";
                notices.Add(Restrictions.All.Contains(near) ? throw new MemberStartupException(message) : message);
            }
            else
            {
                notices.Ignore($"environment variable {variable}", "PaxosStore has no such option");
            }
        }

        return values;
    }

    /// <summary>Returns the option that a variable names behind its prefix.</summary>
    internal static string ToOptionName(string name) => name.ToLowerInvariant().Replace('_', '-');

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
