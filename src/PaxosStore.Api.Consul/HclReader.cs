using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace PaxosStore.Api.Consul;

/// <summary>Reads JSON, or HCL without heredocs. A repeated key becomes a list.</summary>
internal sealed partial class HclReader
{
    private const int MaxDepth = 16;

    private readonly string _text;
    private readonly Queue<Group> _tokens;
    private int _position;

    private HclReader(string text)
    {
        _text = text;
        _tokens = new(Token().Matches(text).Select(match => match.Groups["token"]).Where(token => token.Success));
    }

    private string Next => _tokens.TryPeek(out var token) ? token.Value : "";

    /// <exception cref="FormatException">The text is invalid.</exception>
    internal static JsonObject Parse(string text)
    {
        var reader = new HclReader(text);
        var root = reader.ReadFields(end: reader.TrySkip("{") ? "}" : "", depth: 0);
        return reader.Next.Length == 0 ? root : throw reader.Unexpected(reader.Take());
    }

    private JsonObject ReadFields(string end, int depth)
    {
        var fields = new JsonObject();
        while (!TrySkip(end))
        {
            var key = ReadKey();
            var value = TrySkip("=") || TrySkip(":") ? ReadValue(depth + 1) : ReadBlock(depth + 1);
            if (!fields.TryGetPropertyValue(key, out var earlier))
            {
                fields[key] = value;
            }
            else if (earlier is JsonArray list)
            {
                list.Add(value);
            }
            else
            {
                fields[key] = new JsonArray(earlier?.DeepClone(), value);
            }

            TrySkip(",");
        }

        return fields;
    }

    /// <summary>Reads a block. Each label before its brace adds one level.</summary>
    private JsonObject ReadBlock(int depth)
    {
        CheckDepth(depth);
        return TrySkip("{") ? ReadFields("}", depth) : new JsonObject { [ReadKey()] = ReadBlock(depth + 1) };
    }

    private JsonNode? ReadValue(int depth)
    {
        CheckDepth(depth);
        if (TrySkip("{"))
        {
            return ReadFields("}", depth);
        }

        if (!TrySkip("["))
        {
            return ParseScalar(Take());
        }

        var list = new JsonArray();
        while (!TrySkip("]"))
        {
            list.Add(ReadValue(depth + 1));
            TrySkip(",");
        }

        return list;
    }

    private string ReadKey()
    {
        var token = Take();
        return token[0] switch
        {
            '"' => ParseScalar(token)!.GetValue<string>(),
            var first when char.IsLetter(first) || first == '_' => token,
            _ => throw Unexpected(token),
        };
    }

    private JsonNode? ParseScalar(string token)
    {
        try
        {
            // Decoding a string here reports its invalid escapes with their line.
            var value = JsonNode.Parse(token);
            return token[0] == '"' ? JsonValue.Create(value!.GetValue<string>()) : value;
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException or ArgumentException)
        {
            throw Unexpected(token);
        }
    }

    private bool TrySkip(string token)
    {
        if (Next != token)
        {
            return false;
        }

        _tokens.TryDequeue(out _);
        return true;
    }

    private string Take()
    {
        if (!_tokens.TryDequeue(out var token))
        {
            throw Unexpected("end of file");
        }

        _position = token.Index;
        return token.Value;
    }

    private void CheckDepth(int depth)
    {
        if (depth > MaxDepth)
        {
            throw Unexpected($"nesting of more than {MaxDepth} levels");
        }
    }

    private FormatException Unexpected(string what)
    {
        var advice = what == "<" ? "; write a heredoc as a quoted string" : "";
        return new FormatException($"line {_text.AsSpan(0, _position).Count('\n') + 1}: unexpected {what}{advice}");
    }

    // An unterminated comment becomes one invalid token, which keeps the scan linear. \p{Cs}+ keeps surrogate pairs
    // whole.
    [GeneratedRegex(
        """(#|//)[^\n]*|/\*.*?\*/|(?<token>/\*.*|"(?>[^"\\\n]+|\\.)*"?|[\w.+-]+|\p{Cs}+|\S)""",
        RegexOptions.Singleline | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Token();
}
