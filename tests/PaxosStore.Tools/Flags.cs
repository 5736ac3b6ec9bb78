using System.CommandLine;

namespace PaxosStore.Tools;

/// <summary>Creates the kinds of option that the tools share.</summary>
internal static class Flags
{
    /// <summary>Returns an option for a positive integer.</summary>
    public static Option<int?> Count(string name, string description, int? defaultValue = null)
    {
        var option = new Option<int?>(name) { Description = description, HelpName = "N" };
        if (defaultValue is not null)
        {
            option.DefaultValueFactory = _ => defaultValue;
        }

        option.Validators.Add(result =>
        {
            if (result.Tokens is [var token] && int.TryParse(token.Value, out var count) && count <= 0)
            {
                result.AddError($"{name} needs a positive number.");
            }
        });
        return option;
    }

    /// <summary>Returns an option for one of some words. The first is the default.</summary>
    public static Option<string> Choice(string name, string description, params string[] choices) =>
        new Option<string>(name)
        {
            Description = description,
            DefaultValueFactory = _ => choices[0],
        }.AcceptOnlyFromAmong(choices);

    /// <summary>Returns an option for a text.</summary>
    public static Option<string?> Text(string name, string helpName, string description) =>
        new(name) { Description = description, HelpName = helpName };
}
