using System.Globalization;
using System.Text.Json;
using System.Text.RegularExpressions;

namespace PaxosStore.Api.Consul;

/// <summary>
/// Reads a filter expression: comparisons of a field with a value, joined by <c>not</c>, <c>and</c>, <c>or</c> and
/// brackets, which bind in this order.
/// </summary>
internal sealed class FilterParser(string text, JsonElement example)
{
    private const int DeepestNesting = 100;

    private int _at;
    private int _depth;

    private enum Operator
    {
        Equal,
        In,
        Matches,
        Empty,
    }

    /// <exception cref="ConsulException">The expression is wrong, or names a field that there is not.</exception>
    internal Predicate<JsonElement> Parse()
    {
        Blanks();
        var expression = Or();
        Blanks();
        return _at == text.Length ? expression : throw Wrong("the expression should end here");
    }

    private Predicate<JsonElement> Or()
    {
        var left = And();
        if (!TryWord("or"))
        {
            return left;
        }

        var right = Or();
        return item => left(item) || right(item);
    }

    private Predicate<JsonElement> And()
    {
        var left = Not();
        if (!TryWord("and"))
        {
            return left;
        }

        var right = And();
        return item => left(item) && right(item);
    }

    private Predicate<JsonElement> Not()
    {
        if (++_depth > DeepestNesting)
        {
            throw Wrong("the expression is nested too deeply");
        }

        var expression =
            TryWord("not", isFirst: true) is var negates && negates ? Not()
            : TryTake("(") ? Brackets()
            : Comparison();
        _depth--;
        return negates ? item => !expression(item) : expression;
    }

    private Predicate<JsonElement> Brackets()
    {
        Blanks();
        var expression = Or();
        Blanks();
        return TryTake(")") ? expression : throw Wrong("a closing bracket is missing");
    }

    private Predicate<JsonElement> Comparison()
    {
        var begin = _at;
        var isField = _at < text.Length && char.IsAsciiLetter(text[_at]);
        var left = isField ? Path() : [Value()];
        var name = text[begin.._at];

        // Left of "in" stands a value, also if it looks like a field.
        if (TryWord("in"))
        {
            return Field(Path(), Operator.In, isNegated: false, string.Join('.', left));
        }

        if (TryWord("not", "in"))
        {
            return Field(Path(), Operator.In, isNegated: true, string.Join('.', left));
        }

        if (!isField)
        {
            throw Wrong("\"in\" or \"not in\" is expected");
        }

        if (TrySign("=="))
        {
            return Field(left, Operator.Equal, isNegated: false, Value());
        }

        if (TrySign("!="))
        {
            return Field(left, Operator.Equal, isNegated: true, Value());
        }

        if (TryWord("contains"))
        {
            return Field(left, Operator.In, isNegated: false, Value());
        }

        if (TryWord("not", "contains"))
        {
            return Field(left, Operator.In, isNegated: true, Value());
        }

        if (TryWord("matches"))
        {
            return Field(left, Operator.Matches, isNegated: false, Value());
        }

        if (TryWord("not", "matches"))
        {
            return Field(left, Operator.Matches, isNegated: true, Value());
        }

        if (TryWord("is", "not", "empty"))
        {
            return Field(left, Operator.Empty, isNegated: true, "");
        }

        if (TryWord("is", "empty"))
        {
            return Field(left, Operator.Empty, isNegated: false, "");
        }

        throw Wrong($"an operator is expected after \"{name}\"");
    }

    /// <summary>A field and the keys behind it: <c>Service.Meta["k"]</c>.</summary>
    private string[] Path()
    {
        var path = new List<string> { Identifier() };
        for (; ; )
        {
            if (TryTake("."))
            {
                path.Add(Identifier());
            }
            else if (TryTake("["))
            {
                Blanks();
                path.Add(
                    _at < text.Length && text[_at] is '"' or '`' ? Quoted() : throw Wrong("a key in quotes is expected")
                );
                Blanks();
                if (!TryTake("]"))
                {
                    throw Wrong("\"]\" is expected");
                }
            }
            else
            {
                return [.. path];
            }
        }
    }

    private string Identifier()
    {
        var begin = _at;
        while (
            _at < text.Length
            && (char.IsAsciiLetter(text[_at]) || (_at > begin && (char.IsAsciiDigit(text[_at]) || text[_at] == '_')))
        )
        {
            _at++;
        }

        return _at > begin ? text[begin.._at] : throw Wrong("the name of a field is expected");
    }

    private string Value()
    {
        if (_at < text.Length && text[_at] is '"' or '`')
        {
            return Quoted();
        }

        if (_at < text.Length && char.IsAsciiLetter(text[_at]))
        {
            return string.Join('.', Path());
        }

        var number = Regex.Match(
            text[_at..],
            @"^-?(0|[1-9][0-9]*)(\.[0-9]+)?(?=[ \t\r\n)]|$)",
            RegexOptions.CultureInvariant
        );
        _at += number.Length;
        return number.Success ? number.Value : throw Wrong("a value is expected");
    }

    private string Quoted()
    {
        var quote = text[_at];
        var end = text.IndexOf(quote, _at + 1);
        if (end < 0)
        {
            throw Wrong("the closing quote is missing");
        }

        var content = text[(_at + 1)..end];
        try
        {
            if (quote == '"' && content.Contains('\\', StringComparison.Ordinal))
            {
                content = JsonDocument.Parse($"\"{content}\"").RootElement.GetString()!;
            }
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            throw Wrong("the text in quotes can't be read");
        }

        _at = end + 1;
        return content;
    }

    /// <summary>A comparison of a field. The type of the field in the example decides which operators it has.</summary>
    private Predicate<JsonElement> Field(string[] path, Operator how, bool isNegated, string value)
    {
        var name = string.Join('.', path);
        var field = example;
        foreach (var part in path)
        {
            if (field.ValueKind == JsonValueKind.Array)
            {
                field = field[0];
            }

            if (
                field.ValueKind != JsonValueKind.Object
                || (!field.TryGetProperty(part, out var found) && !field.TryGetProperty("*", out found))
            )
            {
                throw Refused($"Selector \"{name}\" is not valid");
            }

            field = found;
        }

        var isMap = field.ValueKind == JsonValueKind.Object && field.TryGetProperty("*", out _);
        Predicate<JsonElement>? test = (how, field.ValueKind) switch
        {
            (Operator.Equal, JsonValueKind.String) => found => Text(found) == value,
            (Operator.Equal, JsonValueKind.Number) => Number(name, value),
            (Operator.Equal, JsonValueKind.False) => Flag(name, value),
            (Operator.In, JsonValueKind.String) => found => Text(found).Contains(value, StringComparison.Ordinal),
            (Operator.In, JsonValueKind.Array) when field[0].ValueKind == JsonValueKind.String => found =>
                Items(found).Any(item => item.GetString() == value),
            (Operator.In, _) when isMap => found =>
                found.ValueKind == JsonValueKind.Object && found.TryGetProperty(value, out _),
            (Operator.Matches, JsonValueKind.String) => Pattern(value),
            (Operator.Empty, JsonValueKind.Array) => found => !Items(found).Any(),
            (Operator.Empty, _) when isMap => found =>
                found.ValueKind != JsonValueKind.Object || !found.EnumerateObject().Any(),
            _ => null,
        };
        if (test is null)
        {
            throw Refused($"Invalid match operator \"{(isNegated ? "Not " : "")}{how}\" for selector \"{name}\"");
        }

        // In Consul an absent key equals nothing and contains nothing, and yet matches every pattern.
        var ifAbsent = isNegated || how == Operator.Matches;
        return item => Any(item, example, path, found => test(found) != isNegated, ifAbsent);
    }

    /// <summary>
    /// Whether the test succeeds for the field, or for that field of any item where the path leads through a list.
    /// </summary>
    private static bool Any(
        JsonElement item,
        JsonElement example,
        ReadOnlySpan<string> path,
        Predicate<JsonElement> test,
        bool ifAbsent
    )
    {
        if (path.IsEmpty)
        {
            return test(item);
        }

        if (example.ValueKind == JsonValueKind.Array)
        {
            foreach (var each in Items(item))
            {
                if (Any(each, example[0], path, test, ifAbsent))
                {
                    return true;
                }
            }

            return false;
        }

        var isMap = example.TryGetProperty("*", out var next);
        if (!isMap)
        {
            next = example.GetProperty(path[0]);
        }

        var found = default(JsonElement);
        var isThere = item.ValueKind == JsonValueKind.Object && item.TryGetProperty(path[0], out found);
        return isMap && !isThere ? ifAbsent : Any(found, next, path[1..], test, ifAbsent);
    }

    private static string Text(JsonElement found) => found.ValueKind == JsonValueKind.String ? found.GetString()! : "";

    private static JsonElement.ArrayEnumerator Items(JsonElement found) =>
        found.ValueKind == JsonValueKind.Array ? found.EnumerateArray() : default;

    private static Predicate<JsonElement> Number(string field, string value)
    {
        if (!long.TryParse(value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out var number))
        {
            throw Refused($"\"{field}\" is a whole number, \"{value}\" is none");
        }

        return found => (found.ValueKind == JsonValueKind.Number ? found.GetInt64() : 0) == number;
    }

    private static Predicate<JsonElement> Flag(string field, string value)
    {
        if (GoText.Flag(value) is not { } flag)
        {
            throw Refused($"\"{field}\" is true or false, not \"{value}\"");
        }

        return found => (found.ValueKind == JsonValueKind.True) == flag;
    }

    private static Predicate<JsonElement> Pattern(string value)
    {
        var pattern = GoText.Pattern(
            value,
            $"Failed to create boolean expression evaluator: Failed to compile regular expression \"{value}\""
        );
        return found => pattern.IsMatch(Text(found));
    }

    // Characters.

    private void Blanks()
    {
        while (_at < text.Length && text[_at] is ' ' or '\t' or '\r' or '\n')
        {
            _at++;
        }
    }

    private bool TryTake(string sign)
    {
        if (string.CompareOrdinal(text, _at, sign, 0, sign.Length) != 0)
        {
            return false;
        }

        _at += sign.Length;
        return true;
    }

    private bool TrySign(string sign)
    {
        var begin = _at;
        Blanks();
        if (TryTake(sign))
        {
            Blanks();
            return true;
        }

        _at = begin;
        return false;
    }

    private bool TryWord(params ReadOnlySpan<string> words)
    {
        var begin = _at;
        foreach (var word in words)
        {
            if (TryWord(word, isFirst: false))
            {
                continue;
            }

            _at = begin;
            return false;
        }

        return true;
    }

    /// <summary>Words need blanks around them.</summary>
    private bool TryWord(string word, bool isFirst)
    {
        var begin = _at;
        Blanks();
        if ((isFirst || _at > begin || (begin > 0 && char.IsWhiteSpace(text[begin - 1]))) && TryTake(word))
        {
            var end = _at;
            Blanks();
            if (_at > end || (end == text.Length && word == "empty") || (word == "empty" && text[end] == ')'))
            {
                return true;
            }
        }

        _at = begin;
        return false;
    }

    private ConsulException Wrong(string reason) => Refused($"{reason}, at character {_at + 1} of \"{text}\"");

    private static ConsulException Refused(string reason) =>
        ConsulException.Fault("Failed to create boolean expression evaluator: " + reason);
}
