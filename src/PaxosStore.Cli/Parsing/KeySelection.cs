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

    internal static KeyRange GetRange(Session session)
    {
        var key = session.Get(Key);
        if (session.Get(Prefix))
        {
            return KeyRange.Prefix(key);
        }

        return key.Length > 0
            ? key
            : throw new UsageException("KEY must not be empty; add --prefix to select all keys");
    }
}
