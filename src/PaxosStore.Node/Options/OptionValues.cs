using Akka.Configuration.Hocon;

namespace PaxosStore.Node.Options;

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

    /// <summary>Returns the configured value of an option, or its default.</summary>
    public T Get<T>(ConfigOption<T> option) =>
        (T)(TryGetValue(option.Name, out var given) ? given.Value : option.Read(option.Default))!;

    /// <summary>Whether a value was given.</summary>
    public bool Has(ConfigOption option) => ContainsKey(option.Name);

    /// <summary>Sets a value.</summary>
    public void Set<T>(ConfigOption<T> option, T value)
        where T : notnull => this[option.Name] = new ConfiguredValue(value, option.Flag);

    /// <summary>Parses and sets an option's value, replacing any earlier value.</summary>
    /// <exception cref="NodeStartupException">The text is invalid.</exception>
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

    /// <summary>Sets a value from a configuration file: one value, or a list.</summary>
    /// <exception cref="NodeStartupException">The value is invalid.</exception>
    public void Read(ConfigOption option, HoconValue value, string source)
    {
        if (value.IsArray())
        {
            Read(option, string.Join(',', value.GetStringList()), source);
        }
        else
        {
            Read(
                option,
                value.IsString() ? value.GetString() : throw new NodeStartupException($"{source} must be one value"),
                source
            );
        }
    }
}
