using System.Security.Cryptography;
using System.Text;

namespace PaxosStore.Platform.Options;

/// <summary>The configured values, keyed by option name.</summary>
public sealed class OptionValues : Dictionary<string, ConfiguredValue>
{
    /// <summary>Creates an empty set.</summary>
    public OptionValues()
        : base(StringComparer.Ordinal) { }

    /// <summary>Merges several sources. Later sources override earlier ones.</summary>
    public OptionValues(params IEnumerable<OptionValues> layers)
        : this()
    {
        foreach (var (name, given) in layers.SelectMany(layer => layer))
        {
            this[name] = given;
        }
    }

    /// <summary>The options that supply the defaults.</summary>
    public IReadOnlyDictionary<string, ConfigOption> Options { get; init; } = OptionFile.Reference;

    /// <summary>How messages name the options.</summary>
    public OptionNames Names { get; init; }

    /// <summary>
    /// Returns the configured value of an option, or its default. An option without either is an empty list, an empty
    /// text, or null.
    /// </summary>
    public T Get<T>(string name)
    {
        var option = Options[name];
        return (T)(TryGetValue(name, out var given) ? given.Value : option.Type.Read(option.Default))!;
    }

    /// <inheritdoc cref="Get{T}(string)"/>
    public T Get<T>(OptionKey<T> option) => Get<T>(option.Name);

    /// <summary>Returns the value of a text option whose format only its user knows.</summary>
    /// <exception cref="MemberStartupException">
    /// <paramref name="parse"/> throws a <see cref="FormatException"/>.
    /// </exception>
    public T Parse<T>(string name, Func<string, T> parse)
    {
        try
        {
            return parse(Get<string>(name));
        }
        catch (FormatException e)
        {
            throw new MemberStartupException($"{this[name].Source}: {e.Message}");
        }
    }

    /// <summary>Returns whether a value was given.</summary>
    public bool Has(string name) => ContainsKey(Options[name].Name);

    /// <inheritdoc cref="Has(string)"/>
    public bool Has<T>(OptionKey<T> option) => Has(option.Name);

    /// <summary>
    /// Returns the values that differ from their defaults and cannot be secret: numbers, durations, switches, and the
    /// <see cref="OptionKeys.Shared"/> and <see cref="Restrictions.Shown"/> options. For
    /// <see cref="OptionKeys.SharedBackup"/> it returns digests.
    /// </summary>
    public IReadOnlyDictionary<string, string> DescribePublic() =>
        this.Where(given =>
                given.Value.Value is ValueType
                || OptionKeys.Shared.Contains(given.Key)
                || Restrictions.Shown.Contains(given.Key)
            )
            .Where(given => !given.Value.Value.Equals(Options[given.Key].Type.Read(Options[given.Key].Default)))
            .Select(given => (given.Key, Format(given.Value.Value)))
            .Concat(DescribeBackupOptions())
            .ToDictionary();

    /// <summary>Sets a value.</summary>
    public void Set<T>(OptionKey<T> option, T value)
        where T : notnull => this[option.Name] = new ConfiguredValue(value, Names.Of(option.Name));

    /// <summary>Parses and sets an option's value, as its flag does.</summary>
    /// <exception cref="MemberStartupException">The text is invalid.</exception>
    public void Read(string name, string text) => Read(Options[name], text, Names.Of(name));

    /// <summary>Parses and sets an option's value, replacing any earlier value.</summary>
    /// <exception cref="MemberStartupException">The text is invalid.</exception>
    public void Read(ConfigOption option, string text, string source)
    {
        if (option.Parse(text, source) is { } given)
        {
            this[option.Name] = given;
        }
        else
        {
            Remove(option.Name);
        }
    }

    private static string Format(object value) =>
        value switch
        {
            bool isOn => isOn ? "true" : "false",
            TimeSpan { Milliseconds: not 0 } time => FormattableString.Invariant($"{time.TotalMilliseconds}ms"),
            TimeSpan time => FormattableString.Invariant($"{time.TotalSeconds}s"),
            string[] items => string.Join(',', items.Order(StringComparer.Ordinal)),
            _ => FormattableString.Invariant($"{value}"),
        };

    /// <summary>The query of a bucket's address does not count, because each site may have its own endpoint.</summary>
    private IEnumerable<(string Name, string Text)> DescribeBackupOptions() =>
        from name in OptionKeys.SharedBackup.Where(ContainsKey)
        let text = Format(this[name].Value).Split('?')[0].TrimEnd('/')
        where text.Length > 0
        select (name, $"the digest {Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(text)))[..8]}");
}
