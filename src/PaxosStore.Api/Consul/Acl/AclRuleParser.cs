using System.Collections.Immutable;
using System.Text.Json;
using System.Text.RegularExpressions;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Api.Consul.Model;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Catalog;

namespace PaxosStore.Api.Consul.Acl;

/// <summary>
/// Parses the rules of a policy. HCL and JSON both reduce to paths that end in a value, such as <c>key_prefix, "a/",
/// policy = "read"</c>. An unknown rule is an error, because it may be meant to deny access.
/// </summary>
internal sealed partial class AclRuleParser
{
    private const int MaxDepth = 8;
    private const string PrefixSuffix = "_prefix";

    private readonly Queue<string> _tokens;
    private readonly ImmutableArray<AclRule>.Builder _rules = ImmutableArray.CreateBuilder<AclRule>();

    private AclRuleParser(string text) =>
        _tokens = new(
            Token().Matches(text).Select(match => match.Groups["token"].Value).Where(token => token.Length > 0)
        );

    /// <exception cref="ConsulException">The rules are invalid.</exception>
    internal static ImmutableArray<AclRule> Parse(string text)
    {
        var parser = new AclRuleParser(text);
        while (parser._tokens.Count > 0)
        {
            parser.ParseItem([], depth: 0);
        }

        return parser._rules.ToImmutable();
    }

    private void ParseItem(string[] path, int depth)
    {
        if (depth > MaxDepth)
        {
            throw Error("they are nested too deeply");
        }

        if (TrySkip("{"))
        {
            ParseBlock(path, depth, end: "}");
        }
        else if (TrySkip("["))
        {
            ParseBlock(path, depth, end: "]");
        }
        else
        {
            path = [.. path, ReadString()];
            var isAssignment = TrySkip("=") || TrySkip(":");
            if (isAssignment && _tokens.TryPeek(out var next) && next is not ("{" or "["))
            {
                AddRule(path, ReadString());
            }
            else
            {
                ParseItem(path, depth + 1);
            }
        }

        TrySkip(",");
    }

    private void ParseBlock(string[] path, int depth, string end)
    {
        if (path.Length > 1 && TrySkip(end))
        {
            throw Error($"{string.Join(' ', path)} has no policy");
        }

        while (!TrySkip(end))
        {
            ParseItem(path, depth + 1);
        }
    }

    private void AddRule(string[] path, string level)
    {
        var isPrefix = path[0].EndsWith(PrefixSuffix, StringComparison.Ordinal);
        var kind = isPrefix ? path[0][..^PrefixSuffix.Length] : path[0];
        var access = level switch
        {
            "deny" => Access.None,
            "read" => Access.Read,
            "list" when kind == "key" => Access.Read,
            "write" => Access.ReadWrite,
            _ => throw ConsulException.ServerError($"Invalid {kind} policy: \"{level}\" is not read, write or deny"),
        };

        // These rules guard features that the store lacks.
        var isUnused = path is ["keyring" or "mesh" or "peering"] or ["service" or "service_prefix", _, "intentions"];
        if (isUnused)
        {
            return;
        }

        var resource = EnumNames.Parse<AclResource>(kind);
        var hasName = resource is not (null or AclResource.Operator or AclResource.Acl);
        var name = path switch
        {
            [_, var label, "policy"] when hasName => label,
            ["operator" or "acl"] => "",
            _ => throw Error($"{string.Join(' ', path)} is not a known rule"),
        };
        _rules.Add(new AclRule(resource!.Value, name, isPrefix, access));
    }

    private bool TrySkip(string token) => _tokens.TryPeek(out var next) && next == token && _tokens.TryDequeue(out _);

    private string ReadString()
    {
        if (!_tokens.TryDequeue(out var token))
        {
            throw Error("they end unexpectedly");
        }

        try
        {
            return char.IsAsciiLetter(token[0])
                ? token
                : JsonSerializer.Deserialize(token, ConsulJson.Contract<string>())!;
        }
        catch (JsonException)
        {
            throw Error($"a name or a quoted string is expected at {token}");
        }
    }

    private static ConsulException Error(string reason) =>
        ConsulException.ServerError("Failed to parse ACL rules: " + reason);

    // An unterminated comment or string becomes one invalid token, which keeps the scan linear. \p{Cs}+ keeps
    // surrogate pairs whole.
    [GeneratedRegex(
        """(#|//)[^\n]*|/\*.*?\*/|(?<token>/\*.*|"(?>[^"\\]+|\\.)*"?|[A-Za-z][\w.-]*|\p{Cs}+|\S)""",
        RegexOptions.Singleline | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Token();
}
