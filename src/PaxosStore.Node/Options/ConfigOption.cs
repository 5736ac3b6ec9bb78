namespace PaxosStore.Node.Options;

/// <summary>The value of an option and its source, for messages.</summary>
/// <param name="Value">The value, of the option's type.</param>
/// <param name="Source">The source, such as <c>--name</c> or <c>environment variable PAXOSSTORE_NAME</c>.</param>
public readonly record struct ConfiguredValue(object Value, string Source);

/// <summary>An option. Parsing, help, environment variables and documentation all use this definition.</summary>
/// <param name="Group">Heading in the help.</param>
/// <param name="Name">Flag without dashes; also the key below <c>paxosstore</c> in a configuration file.</param>
/// <param name="Placeholder">Placeholder for the value in the help.</param>
/// <param name="Help">The help text.</param>
/// <param name="Expected">Describes valid values in error messages.</param>
/// <param name="Read">Parses a text; returns null or throws a <see cref="FormatException"/> if it is invalid.</param>
public record ConfigOption(
    string Group,
    string Name,
    string Placeholder,
    string Help,
    string Expected,
    Func<string, object?> Read
)
{
    /// <summary>
    /// The default value as text. Node options read it from <c>reference.conf</c>. Empty if there is no default or it
    /// depends on other options.
    /// </summary>
    public string Default
    {
        get => NodeDefaults.Reference.GetString($"{NodeDefaults.Root}.{Name}", field);
        init;
    } = "";

    /// <summary>Describes the effective default when <see cref="Default"/> is empty.</summary>
    public string DerivedDefault { get; init; } = "";

    /// <summary>etcd's name for the option if it differs from <see cref="Name"/>. Both names work.</summary>
    public string? EtcdName { get; init; }

    /// <summary>Whether quotation marks are kept as part of the value and an empty value means unset.</summary>
    public bool IsVerbatim { get; init; }

    /// <summary>Whether the flag may be given without a value, meaning true.</summary>
    public bool IsSwitch { get; init; }

    /// <summary>The flag with its dashes.</summary>
    public string Flag => "--" + Name;

    /// <summary>Parses a value. Returns null if the text leaves the option unset.</summary>
    /// <exception cref="NodeStartupException">The text is invalid.</exception>
    public ConfiguredValue? Parse(string text, string source)
    {
        var value = OptionValue.Unquote(text);
        if (value.Length == 0 && (IsVerbatim || Default.Length == 0))
        {
            return null;
        }

        if (IsVerbatim)
        {
            value = text.Trim();
        }

        try
        {
            return new ConfiguredValue(
                (value.Length == 0 ? null : Read(value)) ?? throw OptionKind.Unusable(text, Expected),
                source
            );
        }
        catch (FormatException e)
        {
            throw new NodeStartupException($"{source}: {e.Message}");
        }
    }
}

/// <summary>An option with values of one type.</summary>
/// <inheritdoc/>
public sealed record ConfigOption<T>(
    string Group,
    string Name,
    string Placeholder,
    string Help,
    string Expected,
    Func<string, object?> Read
) : ConfigOption(Group, Name, Placeholder, Help, Expected, Read)
{
    /// <inheritdoc/>
    public override string ToString() => Name;
}
