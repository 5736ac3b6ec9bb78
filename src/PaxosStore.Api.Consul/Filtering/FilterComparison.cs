using System.Collections;
using System.Globalization;
using System.Text.Json.Serialization.Metadata;
using PaxosStore.Api.Consul.Json;

namespace PaxosStore.Api.Consul.Filtering;

internal enum FilterOperator
{
    Equal,
    In,
    Matches,
    Empty,
}

/// <summary>Compares one field with a value. The JSON contract of the item supplies the field and its type.</summary>
/// <param name="Selector">The property names and map keys that lead to the field.</param>
/// <param name="Operator">The comparison.</param>
/// <param name="IsNegated">Whether the result is inverted. In a list, this applies to each element.</param>
/// <param name="Value">The other operand.</param>
internal sealed record FilterComparison(string[] Selector, FilterOperator Operator, bool IsNegated, string Value)
{
    internal const string ErrorPrefix = "Failed to create boolean expression evaluator: ";

    /// <summary>Whether a missing key is empty and matches no pattern, because a match grants access.</summary>
    internal bool IsStrict { get; init; }

    private string Name => string.Join('.', Selector);

    /// <exception cref="ConsulException">The type has no such field, or the field has no such operator.</exception>
    internal Predicate<object?> Compile(JsonTypeInfo type, RequestAccount? account, int depth = 0)
    {
        if (depth == Selector.Length)
        {
            var test = CompileTest(type, account);
            return field => test(field) != IsNegated;
        }

        if (type.Kind == JsonTypeInfoKind.Enumerable)
        {
            var testElement = Compile(type.Options.GetTypeInfo(type.ElementType!), account, depth);
            return field => field is IEnumerable<object> list && list.Any(element => testElement(element));
        }

        var key = Selector[depth];
        if (type.Kind == JsonTypeInfoKind.Dictionary)
        {
            // In Consul, a missing key equals nothing and contains nothing, but it matches every pattern.
            var resultIfMissing = IsStrict
                ? IsNegated != (Operator == FilterOperator.Empty)
                : IsNegated || Operator == FilterOperator.Matches;
            var testEntry = Compile(type.Options.GetTypeInfo(type.ElementType!), account, depth + 1);
            return field => field is IDictionary map && map.Contains(key) ? testEntry(map[key]) : resultIfMissing;
        }

        var property = type.Properties.FirstOrDefault(candidate => candidate.Name == key);
        if (property is null || property.AttributeProvider!.IsDefined(typeof(NotFilterableAttribute), inherit: false))
        {
            throw Error($"Selector \"{Name}\" is not valid");
        }

        var testProperty = Compile(type.Options.GetTypeInfo(property.PropertyType), account, depth + 1);
        return owner => testProperty(owner is null ? null : property.Get!(owner));
    }

    private Predicate<object?> CompileTest(JsonTypeInfo type, RequestAccount? account)
    {
        var isText = type.Type == typeof(string) || type.Type.IsEnum;
        switch (Operator)
        {
            case FilterOperator.Equal when isText:
                return field => ToText(field) == Value;
            case FilterOperator.Equal when type.Type == typeof(long):
                var number = long.TryParse(
                    Value,
                    NumberStyles.AllowLeadingSign,
                    CultureInfo.InvariantCulture,
                    out var parsed
                )
                    ? parsed
                    : throw Error($"\"{Name}\" must be an integer, not \"{Value}\"");
                return field => number.Equals(field);
            case FilterOperator.Equal when type.Type == typeof(bool):
                var expected = GoSyntax.ParseBool(Value)
                    ?? throw Error($"\"{Name}\" must be true or false, not \"{Value}\"");
                return field => (field is true) == expected;
            case FilterOperator.In when isText:
                return field => ToText(field).Contains(Value, StringComparison.Ordinal);
            case FilterOperator.In when type.Kind == JsonTypeInfoKind.Dictionary:
                return field => field is IDictionary map && map.Contains(Value);
            case FilterOperator.In when type.ElementType == typeof(string):
                return field => field is IEnumerable<string> list && list.Contains(Value);
            case FilterOperator.Matches when isText:
                var pattern = new GoPattern(
                    Value,
                    $"{ErrorPrefix}Failed to compile regular expression \"{Value}\"",
                    account
                );
                return field => pattern.IsMatch(ToText(field));
            case FilterOperator.Empty when type.ElementType is not null:
                return field => field is not ICollection { Count: > 0 };
            default:
                throw Error(
                    $"Invalid match operator \"{(IsNegated ? "Not " : "")}{Operator}\" for selector \"{Name}\""
                );
        }
    }

    private static string ToText(object? field) =>
        field is Enum member ? EnumNames.Format(member) : (string?)field ?? "";

    private static ConsulException Error(string reason) => ConsulException.ServerError(ErrorPrefix + reason);
}
