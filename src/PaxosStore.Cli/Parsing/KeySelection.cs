using System.CommandLine;
using PaxosStore.Client;

namespace PaxosStore.Cli.Parsing;

/// <summary>The argument and the option that select one key or all keys with a prefix.</summary>
internal static class KeySelection
{
    internal static readonly Argument<string> Key = new("KEY")
    {
        Description = "The key, or the prefix with --prefix.",
    };

    internal static readonly Option<bool> Prefix = Symbols.Switch("--prefix", "Select all keys that start with KEY.");

    internal static readonly Option<bool> Znodes = Symbols.Switch(
        "--znodes",
        "Select znodes by path instead of keys. Needs the role root."
    );

    internal static KeyRange GetRange(CommandContext context) =>
        context.Get(Prefix) ? KeyRange.Prefix(GetName(context)) : GetName(context);

    internal static string GetName(CommandContext context)
    {
        var key = context.Get(Key);
        return key.Length > 0 || context.Get(Prefix)
            ? key
            : throw new UsageException("KEY must not be empty; add --prefix to select all keys");
    }
}
