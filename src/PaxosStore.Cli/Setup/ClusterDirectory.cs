using System.CommandLine;
using System.Globalization;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Setup.Tls;

namespace PaxosStore.Cli.Setup;

/// <summary>How far the first deploy has come.</summary>
internal enum BootstrapPhase
{
    /// <summary>It has ended. A directory without the file is in this phase, so a loss bootstraps nothing.</summary>
    Done,

    /// <summary>No member has started yet.</summary>
    New,

    /// <summary>All hosts have the request to bootstrap. The cluster may lack its root and its first backup.</summary>
    Marked,
}

/// <summary>The directory of <c>init</c>, which is the only description of a cluster.</summary>
internal sealed class ClusterDirectory(string path)
{
    internal const string FileName = "cluster.conf";
    internal const string BootstrapName = "bootstrap";
    internal const string BackupKeyName = "backup.key";
    internal const string SigningKeyName = "backup.signing.key";
    internal const string HistoryName = "deploy.history";

    internal static readonly Option<string> Option = Symbols.Text(
        "--dir",
        "DIR",
        "The directory that describes the cluster (default: the current one)."
    );

    internal string Path { get; } = System.IO.Path.GetFullPath(path);

    internal CertificateAuthority Authority => new(PathOf(Installation.TlsName));

    internal BootstrapPhase Phase
    {
        get
        {
            var file = PathOf(BootstrapName);
            return (File.Exists(file) ? File.ReadAllText(file).Trim().Split(" until ") : null) switch
            {
                null => BootstrapPhase.Done,
                [nameof(BootstrapPhase.New)] => BootstrapPhase.New,
                [nameof(BootstrapPhase.Marked)] => BootstrapPhase.Marked,
                [nameof(BootstrapPhase.New), var text]
                    when DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out var end) =>
                    DateTimeOffset.UtcNow < end ? BootstrapPhase.New : BootstrapPhase.Marked,
                _ => throw new CtlException($"{file} is damaged: delete it if the cluster has ever run"),
            };
        }
        set
        {
            if (value == BootstrapPhase.Done)
            {
                File.Delete(PathOf(BootstrapName));
                Durable.FlushDirectory(Path);
            }
            else
            {
                // An operator may copy the directory before the first deploy. After the loss of the site, that copy
                // must not create an empty store. So the permission expires.
                var expiry = value == BootstrapPhase.New ? $" until {DateTimeOffset.UtcNow.AddDays(1):u}" : "";
                Durable.WriteFile(PathOf(BootstrapName), $"{value}{expiry}\n");
            }
        }
    }

    /// <exception cref="CtlException">The directory describes no cluster.</exception>
    internal static ClusterDirectory Find(CommandContext context)
    {
        var directory = new ClusterDirectory(context.Get(Option) ?? ".");
        return File.Exists(directory.PathOf(FileName))
            ? directory
            : throw new CtlException(
                $"{directory.PathOf(FileName)} is missing: specify the directory of 'paxosctl init' with --dir"
            );
    }

    internal string PathOf(string name) => System.IO.Path.Combine(Path, name);

    internal string ReadText() => File.ReadAllText(PathOf(FileName));

    /// <summary>Returns the user of ssh. The commands for certificates also work without cluster.conf.</summary>
    internal string ReadSshUser() =>
        File.Exists(PathOf(FileName)) ? ClusterFile.Parse(ReadText()).SshUser : ClusterFile.DefaultSshUser;

    /// <summary>Returns the members and then the agents, each with all its files.</summary>
    /// <exception cref="CtlException">A file is missing or invalid.</exception>
    internal List<HostSpec> ReadHosts()
    {
        var hosts = ClusterFile.Parse(ReadText()).Hosts;
        var files = new HostFiles(this, hosts);
        return hosts.ConvertAll(host => host with { Files = files.Render(host) });
    }

    /// <summary>Writes the operator's paxosctl.conf, and returns its path.</summary>
    internal string WriteClientFile(List<HostSpec> hosts)
    {
        var file = PathOf(Installation.ClientFileName);
        Durable.WriteFile(file, new HostFiles(this, hosts).FormatClientFile(isForHost: false));
        return file;
    }

    /// <summary>Returns the start times of the deploys from this directory. A time identifies its deploy.</summary>
    internal string[] ReadHistory() => File.Exists(PathOf(HistoryName)) ? File.ReadAllLines(PathOf(HistoryName)) : [];

    internal void AddToHistory(string deploy) =>
        Durable.WriteFile(PathOf(HistoryName), $"{string.Join('\n', ReadHistory().Append(deploy))}\n");

    /// <summary>Excludes a second deploy, which could restart another member at the same time.</summary>
    internal FileStream Lock()
    {
        try
        {
            return Durable.OpenPrivate(PathOf(".lock"), FileMode.OpenOrCreate, FileShare.None);
        }
        catch (IOException e)
        {
            throw new CtlException($"can't lock {Path} ({e.Message}): if another deploy runs, wait for its end");
        }
    }
}
