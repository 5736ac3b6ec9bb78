using System.Collections;
using Akka.Configuration;
using PaxosStore.Node.Hocon;

namespace PaxosStore.Server.Options;

/// <summary>The options merged from the configuration file, the environment and the command line.</summary>
/// <param name="Values">The highest-precedence value of each option.</param>
/// <param name="File">The HOCON file, which may hold settings of the actor system too.</param>
internal sealed record Layers(OptionValues Values, Config File)
{
    /// <exception cref="MemberStartupException">The file can't be read or contains a mistake.</exception>
    internal static Layers Read(OptionValues commandLine, OptionValues environment, Notices notices)
    {
        var given = new OptionValues(environment, commandLine);
        var file = Config.Empty;
        if (given.Remove(OptionKeys.ConfigFile.Name, out var named))
        {
            var path = (string)named.Value;
            var text = OptionValue.ReadFile(path, named.Source, HoconFile.MaxBytes);
            if (EtcdConfigFile.IsEtcdFormat(path, text))
            {
                // As in etcd, such a file overrides all flags and variables.
                var ignored = commandLine
                    .Concat(environment)
                    .Where(pair => pair.Key != OptionKeys.ConfigFile.Name)
                    .Select(pair => pair.Value.Source)
                    .Distinct()
                    .Order(StringComparer.Ordinal)
                    .ToArray();
                if (ignored.Length > 0)
                {
                    notices.Add(
                        $"{string.Join(", ", ignored)} ignored: with a configuration file in etcd's format, "
                            + $"only {path} is used"
                    );
                }

                var values = EtcdConfigFile.ReadValues(text, path, notices);
                RequireRestrictions(given, values, path);
                return new Layers(values, file);
            }

            var hocon = ConfigFiles.Parse(text, path);
            file = hocon.Config;
            given = new OptionValues(ConfigFiles.ReadValues(hocon, path), given);
        }

        notices.AddRange(GetOverrideWarnings(environment, commandLine));
        return new Layers(given, file);
    }

    /// <summary>Refuses to ignore a flag or a variable that restricts, unless the file has that setting too.</summary>
    private static void RequireRestrictions(OptionValues ignored, OptionValues file, string path)
    {
        if (Restrictions.All.FirstOrDefault(name => IsSet(ignored, name) && !IsSet(file, name)) is { } lost)
        {
            throw new MemberStartupException(
                $"{ignored[lost].Source} would have no effect, because with a configuration file in etcd's format, "
                    + $"only {path} is used: move the setting into that file, or remove it"
            );
        }

        static bool IsSet(OptionValues values, string name) =>
            !StructuralComparisons.StructuralEqualityComparer.Equals(
                values.Get<object>(name),
                new OptionValues().Get<object>(name)
            );
    }

    /// <summary>
    /// Returns a warning about ETCD_ variables that a flag overrides with a different value. etcd itself rejects any
    /// option that is set both ways.
    /// </summary>
    private static IEnumerable<string> GetOverrideWarnings(OptionValues environment, OptionValues commandLine)
    {
        var overridden = environment
            .Where(pair =>
                commandLine.TryGetValue(pair.Key, out var flag)
                && !StructuralComparisons.StructuralEqualityComparer.Equals(flag.Value, pair.Value.Value)
            )
            .Select(pair => pair.Value.Source.Split(' ')[^1])
            .Where(variable => variable.StartsWith(EnvironmentLayer.EtcdPrefix, StringComparison.Ordinal))
            .Order(StringComparer.Ordinal)
            .ToArray();
        if (overridden.Length > 0)
        {
            yield return $"{EnvironmentLayer.FormatMessagePrefix(overridden)} no effect: a flag with a different "
                + "value takes precedence; remove one of the two";
        }
    }
}
