using System.CommandLine;
using PaxosStore.Cli.Parsing;
using PaxosStore.Platform.Options;

namespace PaxosStore.Cli.Migration;

/// <summary>A tree of znodes on one server.</summary>
/// <param name="Root">The root of the copied tree; empty for <c>/</c>.</param>
internal sealed record TreeAddress(Uri Server, string Root)
{
    public static TreeAddress Parse(CommandContext context, Argument<string> argument)
    {
        var text = context.Get(argument);
        var (scheme, rest) = text.Split("://", 2) switch
        {
            ["tls", var after] => ("https", after),
            ["tcp", var after] => ("http", after),
            _ => ("http", text),
        };
        var address = rest.Split('/')[0];
        var server = OptionValue.ParseUrl($"{scheme}://{address}")
            ?? throw new UsageException(
                $"{argument.Name}: {OptionValue.QuoteAddress(text)} is invalid; expected one server, such "
                    + "as zk1:2181/kafka"
            );
        return new TreeAddress(server, rest[address.Length..].TrimEnd('/'));
    }

    public string Path(string relativePath) => Root + relativePath is { Length: > 0 } path ? path : "/";

    public override string ToString() => Server.Authority + Path("");
}
