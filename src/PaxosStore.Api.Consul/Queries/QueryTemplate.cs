using System.Text.RegularExpressions;
using PaxosStore.Api.Consul.Model;

namespace PaxosStore.Api.Consul.Queries;

/// <summary>Fills the variables of a query template, such as <c>${name.suffix}</c>, from the requested name.</summary>
internal static partial class QueryTemplate
{
    // Each variable can expand to the whole requested name, so this limit bounds the size of a rendered query.
    private const int MaxVariables = 256;

    /// <summary>Returns the query for a name. A query that is not a template is returned unchanged.</summary>
    /// <exception cref="ConsulException">The template is invalid.</exception>
    internal static QueryInfo Render(QueryInfo query, string name, RequestAccount account)
    {
        if (!query.IsTemplate)
        {
            return query;
        }

        if (query.Template.Type != "name_prefix_match")
        {
            throw Error($"Bad Template.Type '{query.Template.Type}'");
        }

        var pattern = query.Template.Regexp;
        var match =
            pattern.Length > 0
                ? new GoPattern(pattern, "failed compiling template: Bad Regexp", account).Match(name)
                : Match.Empty;
        var variables = 0;
        var service = query.Service with
        {
            Service = Fill(query.Service.Service),
            Near = Fill(query.Service.Near),
            IgnoreCheckIDs = query.Service.IgnoreCheckIDs?.Select(Fill).ToArray(),
            Tags = query
                .Service.Tags?.Select(Fill)
                .Where(tag => tag.Length > 0 || !query.Template.RemoveEmptyTags)
                .ToArray(),
            NodeMeta = query.Service.NodeMeta?.ToDictionary(pair => pair.Key, pair => Fill(pair.Value)),
            ServiceMeta = query.Service.ServiceMeta?.ToDictionary(pair => pair.Key, pair => Fill(pair.Value)),
        };
        return query with { Service = service };

        string Fill(string text) => Variable().Replace(text, Expand);

        string Expand(Match variable)
        {
            if (++variables > MaxVariables)
            {
                throw Error($"use at most {MaxVariables} variables");
            }

            return variable.Value switch
            {
                "${name.full}" => name,
                "${name.prefix}" => query.Name,
                "${name.suffix}" => name[query.Name.Length..],
                "${agent.segment}" => "",
                _ when int.TryParse(variable.Groups["group"].ValueSpan, out var group) => match.Groups[group].Value,
                _ => throw Error($"{variable.Value} is not name.full, name.prefix, name.suffix or match(N)"),
            };
        }
    }

    private static ConsulException Error(string reason) =>
        ConsulException.ServerError("failed compiling template: " + reason);

    [GeneratedRegex(@"\$\{(match\((?<group>[0-9]+)\)\}|[^}]*\}?)")]
    private static partial Regex Variable();
}
