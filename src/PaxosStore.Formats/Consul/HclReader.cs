using System.Text.Json.Nodes;
using System.Text.RegularExpressions;

namespace PaxosStore.Formats.Consul;

/// <summary>Reads JSON or HCL. As in Consul, a text is JSON if it begins with a brace.</summary>
public sealed partial class HclReader
{
    private const int MaxDepth = 16;

    private readonly string _text;
    private readonly bool _isJson;
    private readonly bool _hasSecrets;

    // The next token, which is empty at the end, and its position.
    private string _next = "";
    private int _position;

    private HclReader(string text, bool hasSecrets)
    {
        _hasSecrets = hasSecrets;
        _text = text;
        _isJson = IsJson(text);
        Advance();
    }

    /// <summary>
    /// Reads a configuration file. In HCL, repeated blocks and lists add up; of other values, the last counts.
    /// </summary>
    /// <exception cref="FormatException">The text is invalid.</exception>
    public static JsonObject Parse(string text) =>
        // A comment ends only at a line feed, so the first one would hide the rest of such a file.
        !IsJson(text) && text.AsSpan().TrimEnd() is var lines && lines.Contains('\r') && !lines.Contains('\n')
            ? throw new FormatException("its lines end with CR alone: save it with LF or CRLF")
            : Read(text, hasSecrets: true).ToJson(addsUp: !IsJson(text));

    /// <param name="text">The text.</param>
    /// <param name="hasSecrets">Whether an error must not show a word or a string, such as a token.</param>
    /// <exception cref="FormatException">The text is invalid.</exception>
    internal static HclBlock Read(string text, bool hasSecrets = false)
    {
        var reader = new HclReader(text, hasSecrets);
        var root = reader.ReadFields(end: reader.TrySkip("{") ? "}" : "", depth: 0);
        return reader._next.Length == 0 ? root : throw reader.Unexpected();
    }

    private static bool IsJson(string text) => text.AsSpan().TrimStart() is ['{', ..];

    private HclBlock ReadFields(string end, int depth)
    {
        var fields = new HclBlock();
        while (!TrySkip(end))
        {
            var key = ReadKey();
            fields.Add(new HclField(key, TrySkip("=") || TrySkip(":") ? ReadValue(depth + 1) : ReadBlock(depth + 1)));
            SkipComma(end);
        }

        return fields;
    }

    /// <summary>Reads a block. Each label before its brace adds one level.</summary>
    private HclBlock ReadBlock(int depth)
    {
        CheckDepth(depth);
        return TrySkip("{") ? ReadFields("}", depth) : [new HclField(ReadKey(), ReadBlock(depth + 1))];
    }

    private object? ReadValue(int depth)
    {
        CheckDepth(depth);
        if (TrySkip("{"))
        {
            return ReadFields("}", depth);
        }

        if (_next == "<" && !_isJson)
        {
            return ReadHeredoc();
        }

        if (!TrySkip("["))
        {
            return ReadLiteral();
        }

        var list = new List<object?>();
        while (!TrySkip("]"))
        {
            list.Add(ReadValue(depth + 1));
            SkipComma("]");
        }

        return list;
    }

    /// <summary>
    /// Reads the lines up to the one with the marker. Behind <c>&lt;&lt;-</c> they lose the marker's indentation, if
    /// all of them have it.
    /// </summary>
    private JsonValue ReadHeredoc()
    {
        var match = Heredoc().Match(_text, _position);
        if (!match.Success)
        {
            throw Error("a heredoc begins with <<MARKER at the end of a line, and ends with a line MARKER");
        }

        var indent = match.Groups["indent"].Value;
        var lines = match.Groups["body"].Value.Replace("\r\n", "\n", StringComparison.Ordinal).Split('\n')[..^1];
        var strips = match.Groups["strips"].Success;
        var cut = strips && lines.All(line => line.StartsWith(indent, StringComparison.Ordinal)) ? indent.Length : 0;
        _next = match.Value;
        Advance();
        return JsonValue.Create(string.Concat(lines.Select(line => line[cut..] + "\n")) + (strips ? "" : indent));
    }

    private string ReadKey()
    {
        var token = _next;
        if (token is ['"', ..])
        {
            return ReadLiteral()!.GetValue<string>();
        }

        if (token.Length == 0 || !(char.IsLetter(token[0]) || token[0] == '_'))
        {
            throw Unexpected();
        }

        Advance();
        return token;
    }

    private JsonNode? ReadLiteral()
    {
        if (_next.Length == 0 || !HclLiteral.TryParse(_next, _isJson, out var value))
        {
            throw Unexpected();
        }

        Advance();
        return value;
    }

    /// <summary>
    /// Consul silently ends a policy in JSON at a missing comma. To read on would grant what Consul does not, and to
    /// stop there could drop a denial.
    /// </summary>
    private void SkipComma(string end)
    {
        if (!TrySkip(",") && _isJson && _next != end)
        {
            throw Unexpected("; JSON needs a comma before it");
        }
    }

    private bool TrySkip(string token)
    {
        if (_next != token)
        {
            return false;
        }

        Advance();
        return true;
    }

    private void Advance()
    {
        var token = Token().Match(_text, _position + _next.Length).Groups["token"];
        _position = token.Index;
        _next = token.Value == "\"" ? _text[_position..FindEndOfString()] : token.Value;
    }

    /// <summary>In HCL, a quotation mark inside <c>${...}</c> does not end the string.</summary>
    private int FindEndOfString()
    {
        var at = _position + 1;
        while (at < _text.Length && _text[at] is not ('"' or '\n'))
        {
            at = _text.AsSpan(at) switch
            {
                ['\\', _, ..] => at + 2,
                ['$', '{', ..] when !_isJson => HclLiteral.SkipBraces(_text, at),
                _ => at + 1,
            };
        }

        return _text.AsSpan(at) is ['"', ..] ? at + 1 : at;
    }

    private void CheckDepth(int depth)
    {
        if (depth > MaxDepth)
        {
            throw Error($"unexpected nesting of more than {MaxDepth} levels");
        }
    }

    private FormatException Unexpected(string advice = "") =>
        Error(
            _next switch
            {
                "" => "unexpected end of file",
                { Length: > 1 } when _hasSecrets =>
                    $"unexpected text at column {_position - _text.AsSpan(0, _position).LastIndexOf('\n')}"
                        + (advice.Length > 0 ? advice : "; check its quotation marks"),
                _ => $"unexpected {_next}{advice}",
            }
        );

    private FormatException Error(string reason) => new($"line {_text.AsSpan(0, _position).Count('\n') + 1}: {reason}");

    // Skips blanks and comments. An unterminated comment becomes one invalid token, which keeps the scan linear.
    // \p{Cs}+ keeps surrogate pairs whole.
    [GeneratedRegex(
        """\G(?>(\s+|(#|//)[^\n]*|/\*.*?\*/)*)(?<token>/\*.*|[\w.+-]+|\p{Cs}+|\S|\z)""",
        RegexOptions.Singleline | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Token();

    [GeneratedRegex(
        @"\G<<(?<strips>-)?(?<marker>\w{1,64})\r?\n(?<body>(?>[^\n]*\n)*?)(?<indent>(?>[ \t]*))\k<marker>(?=\r?\n|\z)",
        RegexOptions.ExplicitCapture
    )]
    private static partial Regex Heredoc();
}
