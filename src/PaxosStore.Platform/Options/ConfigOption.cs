namespace PaxosStore.Platform.Options;

/// <summary>The value of an option and its source, for messages.</summary>
/// <param name="Value">The value, of the option's type.</param>
/// <param name="Source">The source, such as <c>--name</c> or <c>environment variable PAXOSSTORE_NAME</c>.</param>
public readonly record struct ConfiguredValue(object Value, string Source);

/// <summary>The name and type of an option that the code uses in many places.</summary>
/// <param name="Name">The name in <c>reference.conf</c>.</param>
public readonly record struct OptionKey<T>(string Name)
{
    /// <summary>The flag with its dashes.</summary>
    public string Flag => "--" + Name;
}

/// <summary>An entry of <c>reference.conf</c>.</summary>
/// <param name="Name">Flag without dashes; also the key below <c>paxosstore</c> in a configuration file.</param>
/// <param name="Help">The help text.</param>
/// <param name="Type">The parser of the values.</param>
public record ConfigOption(string Name, string Help, OptionType Type)
{
    /// <summary>The heading in the help.</summary>
    public string Group { get; init; } = "";

    /// <summary>Whether an embedded member lacks the option.</summary>
    public bool IsServerOnly { get; init; }

    /// <summary>The default value as text. Empty if there is no default or it depends on other options.</summary>
    public string Default { get; init; } = "";

    /// <summary>Describes what applies when <see cref="Default"/> is empty.</summary>
    public string DerivedDefault { get; init; } = "";

    /// <summary>The flag with its dashes.</summary>
    public string Flag => "--" + Name;

    /// <summary>Parses a value. Returns null if the text leaves the option unset.</summary>
    /// <exception cref="MemberStartupException">The text is invalid.</exception>
    public ConfiguredValue? Parse(string text, string source)
    {
        if (TextFile.FindDamage(text, source) is { } damage)
        {
            throw new MemberStartupException(damage);
        }

        var value = OptionValue.Unquote(text);
        if (value.Length == 0 && (Type.IsVerbatim || Default.Length == 0))
        {
            return null;
        }

        if (Type.IsVerbatim)
        {
            value = text.Trim();
        }

        try
        {
            return new ConfiguredValue(
                (value.Length == 0 ? null : Type.Read(value)) ?? throw OptionType.Invalid(text, Type.Expected),
                source
            );
        }
        catch (FormatException e)
        {
            // A list is split before its items are read, so the error of an item could show a part of a password.
            throw new MemberStartupException(
                Type.IsSecret || OptionValue.MayHavePassword(text)
                    ? $"{source}: {OptionValue.Hidden} is invalid; expected {Type.Expected}"
                    : $"{source}: {e.Message}"
            );
        }
    }
}
