using System.Text.Json.Serialization.Metadata;

namespace PaxosStore.Api.Consul.Filtering;

/// <summary>
/// Compiles a filter expression: comparisons joined by <c>not</c>, <c>and</c> and <c>or</c>, in order of precedence.
/// </summary>
internal sealed class FilterParser(FilterScanner scanner, JsonTypeInfo type, RequestAccount? account, bool isStrict)
{
    private const int MaxDepth = 100;
    private const int MaxPatterns = 16;

    private int _patterns;

    /// <summary>Returns a predicate over items of the type. A blank expression selects all items.</summary>
    /// <param name="text">The expression.</param>
    /// <param name="type">The contract of the items.</param>
    /// <param name="account">Pays for the patterns. An agent has none.</param>
    /// <param name="isStrict">See <see cref="FilterComparison.IsStrict"/>.</param>
    /// <exception cref="ConsulException">The expression is invalid.</exception>
    internal static Func<T, bool> Parse<T>(
        string text,
        JsonTypeInfo<T> type,
        RequestAccount? account,
        bool isStrict = false
    )
    {
        if (string.IsNullOrWhiteSpace(text))
        {
            return _ => true;
        }

        var scanner = new FilterScanner(text);
        var expression = new FilterParser(scanner, type, account, isStrict).ParseOr(depth: 0);
        scanner.ExpectEnd();
        return item => expression(item);
    }

    private Predicate<object?> ParseOr(int depth)
    {
        List<Predicate<object?>> operands = [ParseAnd(depth)];
        while (scanner.TryKeyword("or"))
        {
            operands.Add(ParseAnd(depth));
        }

        return item => operands.Exists(operand => operand(item));
    }

    private Predicate<object?> ParseAnd(int depth)
    {
        List<Predicate<object?>> operands = [ParseUnary(depth)];
        while (scanner.TryKeyword("and"))
        {
            operands.Add(ParseUnary(depth));
        }

        return item => operands.TrueForAll(operand => operand(item));
    }

    private Predicate<object?> ParseUnary(int depth)
    {
        if (depth >= MaxDepth)
        {
            throw scanner.Error("the expression is nested too deeply");
        }

        if (scanner.TryKeyword("not"))
        {
            var operand = ParseUnary(depth + 1);
            return item => !operand(item);
        }

        if (scanner.TrySymbol("("))
        {
            var group = ParseOr(depth + 1);
            return scanner.TrySymbol(")") ? group : throw scanner.Error("\")\" is expected");
        }

        return (ParseComparison() with { IsStrict = isStrict }).Compile(type, account);
    }

    private FilterComparison ParseComparison()
    {
        var isSelector = scanner.IsAtSelector();
        var left = isSelector ? scanner.ReadSelector() : [scanner.ReadValue()];
        var isNegated = scanner.TryKeyword("not");

        // The left operand of "in" is a value, even if it looks like a selector.
        if (scanner.TryKeyword("in"))
        {
            return new FilterComparison(scanner.ReadSelector(), FilterOperator.In, isNegated, string.Join('.', left));
        }

        if (!isSelector)
        {
            throw scanner.Error("\"in\" or \"not in\" is expected");
        }

        if (scanner.TryKeyword("contains"))
        {
            return new FilterComparison(left, FilterOperator.In, isNegated, scanner.ReadValue());
        }

        if (scanner.TryKeyword("matches"))
        {
            if (++_patterns > MaxPatterns)
            {
                throw scanner.Error($"the expression is too complex; use at most {MaxPatterns} patterns");
            }

            return new FilterComparison(left, FilterOperator.Matches, isNegated, scanner.ReadValue());
        }

        return isNegated ? throw scanner.Error("\"in\", \"contains\" or \"matches\" is expected") : ParseEquality(left);
    }

    private FilterComparison ParseEquality(string[] selector)
    {
        var isNegated = scanner.TrySymbol("!=");
        if (isNegated || scanner.TrySymbol("=="))
        {
            return new FilterComparison(selector, FilterOperator.Equal, isNegated, scanner.ReadValue());
        }

        if (!scanner.TryKeyword("is"))
        {
            throw scanner.Error($"an operator is expected after \"{string.Join('.', selector)}\"");
        }

        isNegated = scanner.TryKeyword("not");
        return scanner.TryKeyword("empty")
            ? new FilterComparison(selector, FilterOperator.Empty, isNegated, Value: "")
            : throw scanner.Error("\"empty\" is expected");
    }
}
