using System.CommandLine;
using PaxosStore.Cli.Connections;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup;
using PaxosStore.Client;

namespace PaxosStore.Cli;

/// <summary>The arguments, the streams and the connections of a running command.</summary>
internal sealed class CommandContext : IDisposable
{
    private readonly ParseResult _parsed;
    private readonly IReadOnlyDictionary<string, string> _environment;
    private readonly Lazy<Dictionary<Option, string>> _config;
    private Dictionary<Option, string>? _ownCluster;

    internal CommandContext(
        ParseResult parsed,
        IReadOnlyDictionary<string, string> environment,
        Terminal terminal,
        CancellationToken cancellation
    )
    {
        _parsed = parsed;
        _environment = environment;
        _config = new(() => ClientConfig.Read(GetVariable(Installation.ClientFileVariable)));
        Terminal = terminal;
        Cancellation = cancellation;
        Output = new Printer(terminal, parsed.GetResult(CommonOptions.WriteOut)?.Tokens is [{ Value: "json" }]);
        Prompts = new Prompts(terminal, cancellation);
        Cluster = new ClusterAccess(this);
    }

    internal Terminal Terminal { get; }

    internal CancellationToken Cancellation { get; }

    internal Printer Output { get; }

    internal Prompts Prompts { get; }

    internal ClusterAccess Cluster { get; }

    /// <summary>Gets the client for all endpoints.</summary>
    internal PaxosStoreClient Client => Cluster.Client;

    internal T? Get<T>(Option<T> option) => _parsed.GetValue(option);

    internal T Get<T>(Argument<T> argument) => _parsed.GetValue(argument)!;

    /// <summary>
    /// Returns an option's value, or else that of the variable <c>PAXOSCTL_</c> plus its name, or else that of the
    /// configuration file.
    /// </summary>
    internal string? GetSetting(Option<string> option) =>
        Get(option)
        ?? _ownCluster?.GetValueOrDefault(option)
        ?? GetVariable("PAXOSCTL_" + option.Name.TrimStart('-').Replace('-', '_').ToUpperInvariant())
        ?? (_ownCluster ?? _config.Value).GetValueOrDefault(option);

    /// <summary>Returns an environment variable, or null if it is missing or empty.</summary>
    internal string? GetVariable(string name) =>
        _environment.GetValueOrDefault(name) is { Length: > 0 } value ? value : null;

    /// <summary>Prefers a file to the variables, which may be left from work on another cluster.</summary>
    internal void UseClientFile(string path) => _ownCluster = ClientConfig.Read(path);

    /// <summary>Returns a context with the same settings and connections of its own, which do not sign in.</summary>
    internal CommandContext Fork() => new(_parsed, _environment, Terminal, Cancellation) { _ownCluster = _ownCluster };

    public void Dispose() => Cluster.Dispose();
}
