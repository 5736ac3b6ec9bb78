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
    private string? _ownDirectory;

    internal CommandContext(
        ParseResult parsed,
        IReadOnlyDictionary<string, string> environment,
        Terminal terminal,
        CancellationToken cancellation
    )
    {
        _parsed = parsed;
        _environment = environment;
        _config = new(ReadClientConfig);
        Terminal = terminal;
        Cancellation = cancellation;
        Output = new Printer(terminal, parsed.GetResult(CommonOptions.WriteOut)?.Tokens is [{ Value: "json" }])
        {
            Arguments = [.. parsed.Tokens.Select(token => token.Value)],
        };
        Prompts = new Prompts(terminal, cancellation);
        Cluster = new ClusterAccess(this);
    }

    internal Terminal Terminal { get; }

    internal CancellationToken Cancellation { get; }

    /// <summary>Gets the directory of <c>init</c> in which the command runs, or null.</summary>
    internal ClusterDirectory? Directory => ClusterDirectory.TryFind(_ownDirectory ?? Terminal.WorkingDirectory);

    internal Printer Output { get; }

    internal Prompts Prompts { get; }

    internal ClusterAccess Cluster { get; }

    /// <summary>Gets the client for all endpoints.</summary>
    internal PaxosStoreClient Client => Cluster.Client;

    /// <summary>Gets the configuration file that the user has named. That of the host is only a default.</summary>
    private string? ChosenClientFile =>
        GetVariable(Installation.ClientFileVariable) is { } path and not Installation.ClientFile ? path : null;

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
        _environment.GetValueOrDefault(name) is not { Length: > 0 } value ? null
        : TextFile.FindDamage(value, $"the variable {name}") is { } damage ? throw new CtlException(damage)
        : value;

    /// <summary>Prefers a directory to the variables, which may be left from work on another cluster.</summary>
    internal void UseDirectory(ClusterDirectory directory, List<HostSpec> hosts)
    {
        _ownDirectory = directory.Path;
        _ownCluster = directory.DeriveClientConfig(hosts);
    }

    /// <summary>
    /// Refuses to guess between two clusters. An operator who runs a restore drill in a second directory, with the
    /// variables of production, would otherwise delete keys in the wrong one.
    /// </summary>
    /// <exception cref="CtlException">The environment names another cluster than the working directory.</exception>
    internal void RequireOneCluster()
    {
        const string EndpointsVariable = "PAXOSCTL_ENDPOINTS";
        var variable = GetVariable(EndpointsVariable) is not null ? EndpointsVariable : Installation.ClientFileVariable;
        var isNamed = variable == EndpointsVariable || ChosenClientFile is not null;
        if (!isNamed || Get(CommonOptions.Endpoints) is not null || Directory is not { } directory)
        {
            return;
        }

        var own = directory.ReadClientConfig().GetValueOrDefault(CommonOptions.Endpoints, "");
        var hosts = Cluster.ParseEndpoints(Installation.ClientFileName, own).Select(url => url.Authority);
        if (!Cluster.Endpoints.Select(url => url.Authority).Intersect(hosts).Any())
        {
            throw new CtlException(
                $"nothing was done, because {directory.Path} describes the cluster at {own}, but {variable} names "
                    + $"{Cluster.Describe()}: unset {variable}, or leave the directory"
            );
        }
    }

    /// <summary>Returns a context with the same settings and connections of its own, which do not sign in.</summary>
    internal CommandContext Fork() =>
        new(_parsed, _environment, Terminal, Cancellation) { _ownCluster = _ownCluster, _ownDirectory = _ownDirectory };

    public void Dispose() => Cluster.Dispose();

    private Dictionary<Option, string> ReadClientConfig() =>
        ChosenClientFile is null && Directory is { } directory
            ? directory.ReadClientConfig()
            : ClientConfig.Read(GetVariable(Installation.ClientFileVariable));
}
