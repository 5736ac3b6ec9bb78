using System.Collections.Immutable;
using System.Text.Json;
using System.Text.RegularExpressions;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Reads the rules of a policy. HCL and JSON both give paths of names that end in a value, such as <c>key_prefix, "a/",
/// policy, "read"</c>. An unknown rule is an error, because it may be meant to deny.
/// </summary>
internal sealed partial class AclRules
{
    private const int MaxNesting = 8;

    private readonly Queue<string> _words;
    private readonly ImmutableArray<AclRule>.Builder _rules = ImmutableArray.CreateBuilder<AclRule>();

    private AclRules(string text) =>
        _words = new(Word().Matches(text).Select(match => match.Groups["word"].Value).Where(word => word.Length > 0));

    /// <exception cref="ConsulException">The text is wrong.</exception>
    internal static ImmutableArray<AclRule> Parse(string text)
    {
        var parser = new AclRules(text);
        while (parser._words.Count > 0)
        {
            parser.Item([], depth: 0);
        }

        return parser._rules.ToImmutable();
    }

    private void Item(string[] path, int depth)
    {
        if (depth > MaxNesting)
        {
            throw Wrong("they nest too deep");
        }

        if (
            (
                Skip("{") ? "}"
                : Skip("[") ? "]"
                : null
            ) is
            { } end
        )
        {
            if (path.Length > 1 && Skip(end))
            {
                throw Wrong($"{string.Join(' ', path)} has no policy");
            }

            while (!Skip(end))
            {
                Item(path, depth + 1);
            }
        }
        else
        {
            path = [.. path, Text()];
            if ((Skip("=") || Skip(":")) && _words.TryPeek(out var next) && next is not ("{" or "["))
            {
                Add(path, Text());
            }
            else
            {
                Item(path, depth + 1);
            }
        }

        Skip(",");
    }

    private void Add(string[] path, string level)
    {
        var isPrefix = path[0].EndsWith("_prefix", StringComparison.Ordinal);
        var kind = isPrefix ? path[0][..^"_prefix".Length] : path[0];
        var access = level switch
        {
            "deny" => Access.None,
            "read" => Access.Read,
            "list" when kind == "key" => Access.Read,
            "write" => Access.ReadWrite,
            _ => throw ConsulException.Fault($"Invalid {kind} policy: \"{level}\" is none of read, write and deny"),
        };
        var name = (kind, path) switch
        {
            ("key" or "service" or "node" or "session" or "event" or "agent", [_, var given, "policy"]) => given,
            (_, ["operator" or "acl"]) => "",


            // These guard features that the store lacks.
            (_, ["keyring" or "mesh" or "peering"])
            or
            ("query", [_, _, "policy"])
            or ("service", [_, _, "intentions"]) => null,
            _ => throw Wrong($"{string.Join(' ', path)} is no known rule"),
        };
        if (name is not null)
        {
            _rules.Add(new AclRule(Enum.Parse<AclResource>(kind, ignoreCase: true), name, isPrefix, access));
        }
    }

    private bool Skip(string word) => _words.TryPeek(out var next) && next == word && _words.TryDequeue(out _);

    private string Text()
    {
        if (!_words.TryDequeue(out var word))
        {
            throw Wrong("they end too early");
        }

        if (char.IsAsciiLetter(word[0]))
        {
            return word;
        }

        try
        {
            return JsonSerializer.Deserialize<string>(word)!;
        }
        catch (JsonException)
        {
            throw Wrong($"a name or a text in quotes is expected at {word}");
        }
    }

    private static ConsulException Wrong(string reason) =>
        ConsulException.Fault("Failed to parse ACL rules: " + reason);

    // A comment or text without an end takes all the rest as one wrong word, so the scan stays linear.
    [GeneratedRegex(
        """(#|//)[^\n]*|/\*.*?\*/|(?<word>/\*.*|"(?>[^"\\]+|\\.)*"?|[A-Za-z][\w.-]*|\S)""",
        RegexOptions.Singleline | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Word();
}
