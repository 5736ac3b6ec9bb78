using Akka.Configuration.Hocon;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node;

/// <summary>Reads options from a HOCON configuration.</summary>
public static class HoconOptions
{
    /// <summary>Sets an option from one value, or from a list.</summary>
    /// <exception cref="MemberStartupException">The value is invalid.</exception>
    public static void Read(this OptionValues values, ConfigOption option, HoconValue value, string source)
    {
        if (!value.IsArray() && !value.IsString())
        {
            throw new MemberStartupException($"{source} must be one value");
        }

        values.Read(option, value.IsArray() ? string.Join(',', value.GetStringList()) : value.GetString(), source);
    }
}
