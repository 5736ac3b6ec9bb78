using System.CommandLine;
using System.Runtime.CompilerServices;
using PaxosStore.Cli.Parsing;
using PaxosStore.Formats;
using PaxosStore.Node;
using PaxosStore.Platform.Options;
using PaxosStore.Sql;

namespace PaxosStore.Cli.Setup;

/// <summary>The data directory on which an offline command works.</summary>
/// <param name="Path">Its full path.</param>
/// <param name="Config">The server's configuration, if that has named the directory.</param>
internal sealed record MemberDirectory(string Path, ConfigFile? Config)
{
    // A member that has only waited for a cluster leaves these entries, and no data.
    private static readonly string[] EmptyEntries =
    [
        "lost+found",
        DataFileNames.Lock,
        DataFileNames.Joining,
        "fixtures",
        DataFileNames.Bootstrap,
    ];

    private static readonly string[] OfflineOptions =
    [
        "storage-connection",
        "storage-provider",
        "peer-cert-file",
        "peer-key-file",
        "peer-trusted-ca-file",
    ];

    private static readonly Option<string> DataDirectory = Symbols.Text(
        "--data-dir",
        "DIR",
        "Data directory of a stopped member (env PAXOSSTORE_DATA_DIR; default: that of --config-file)."
    );
    private static readonly Option<string> ServerFile = Symbols.Text(
        "--config-file",
        "FILE",
        $"The member's configuration (env {Installation.ServerFileVariable}; default {Installation.ServerFile})."
    );

    /// <summary>Gets the options that select the directory.</summary>
    internal static Option[] Options => [DataDirectory, ServerFile];

    /// <summary>Gets the clause that tells how to start the member on this directory.</summary>
    internal string HowToStart =>
        Config?.Path == Installation.ServerFile
            ? "run 'systemctl start paxosstore'"
            : "start the member on this directory";

    /// <summary>Finds the directory as the server does: a flag precedes a variable, which precedes the file.</summary>
    /// <exception cref="UsageException">Nothing names a directory.</exception>
    internal static MemberDirectory Find(CommandContext context)
    {
        if ((context.Get(DataDirectory) ?? context.GetVariable("PAXOSSTORE_DATA_DIR")) is { } given)
        {
            return new MemberDirectory(GetFullPath(given), Config: null);
        }

        var file = context.Get(ServerFile)
            ?? context.GetVariable(Installation.ServerFileVariable)
            ?? throw new UsageException(
                $"{ServerFile.Name} or --data-dir is required, because there is no {Installation.ServerFile}"
            );
        var config = ConfigFile.Read(file, "paxosstore");
        var directory = config.Get("data-dir")
            ?? throw new UsageException($"--data-dir is required, because {config.Path} does not set data-dir");
        return new MemberDirectory(GetFullPath(OptionValue.Unquote(directory)), config);
    }

    /// <summary>Finds a directory that must exist.</summary>
    internal static MemberDirectory FindExisting(CommandContext context)
    {
        var directory = Find(context);
        return Directory.Exists(directory.Path)
            ? directory
            : throw new CtlException(
                $"{directory.Path} does not exist, or you may not read it: run the command as root on the member's "
                    + "host, or specify --data-dir"
            );
    }

    /// <summary>
    /// Reads the member's database and its certificates for the peer port, from the variables and the file that the
    /// member reads. Those of the file count also if --data-dir names the directory.
    /// </summary>
    /// <exception cref="CtlException">An option is invalid.</exception>
    internal MemberSettings ReadSettings(CommandContext context)
    {
        var config = Config ?? (context.Get(ServerFile) is { } file ? ConfigFile.Read(file, "paxosstore") : null);
        try
        {
            var values = new OptionValues();
            values.Set(OptionKeys.DataDir, Path);
            foreach (var name in OfflineOptions)
            {
                var variable = $"PAXOSSTORE_{name.Replace('-', '_').ToUpperInvariant()}";
                if ((context.GetVariable(variable) ?? config?.Get(name)) is { } text)
                {
                    values.Read(name, text);
                }
            }

            return MemberSettings.From(values, OpenDatabase);
        }
        catch (MemberStartupException e)
        {
            throw new CtlException(e.Message);
        }
    }

    /// <summary>Keeps a member from starting. Returns null if no member has used the directory.</summary>
    /// <exception cref="CtlException">A member is running.</exception>
    internal FileStream? Lock()
    {
        var path = PathOf(DataFileNames.Lock);
        if (!File.Exists(path))
        {
            return null;
        }

        try
        {
            return new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e)
        {
            throw new CtlException($"{Path} is in use by a running member ({e.Message}): stop it first");
        }
    }

    /// <summary>Returns whether a member runs on the directory.</summary>
    internal bool IsInUse()
    {
        try
        {
            Lock()?.Dispose();
            return false;
        }
        catch (CtlException)
        {
            return true;
        }
    }

    /// <summary>
    /// Creates the directory if it is missing, and locks it like <see cref="Lock"/>. A new directory belongs to the
    /// owner of its parent.
    /// </summary>
    /// <param name="advice">What to do about a directory that holds data.</param>
    /// <exception cref="CtlException">The directory holds data, or a member is running.</exception>
    internal FileStream? LockEmpty(string advice)
    {
        if (File.Exists(Path))
        {
            throw new CtlException($"{Path} is a file: choose another --data-dir");
        }

        Create(Path);
        var directoryLock = Lock();
        var entries = new DirectoryInfo(Path).EnumerateFileSystemInfos();
        if (entries.All(entry => EmptyEntries.Any(name => entry.Name == name || entry.Name == $"{name}.part")))
        {
            return directoryLock;
        }

        directoryLock?.Dispose();
        throw new CtlException($"{Path} is not empty: {advice}");
    }

    /// <summary>Writes a request for the member's next start, and returns its path.</summary>
    internal string WriteMarker(string name, string json)
    {
        var path = PathOf(name);
        Durable.WriteFile(path, json);
        Ownership.Inherit(path);
        return path;
    }

    internal string PathOf(string name) => System.IO.Path.Combine(Path, name);

    private static IJournalDatabase OpenDatabase(string provider, string connection) =>
        RuntimeFeature.IsDynamicCodeSupported
            ? SqlStorage.Create(provider, connection)
            : throw new MemberStartupException(
                "the native executable has no SQL storage: run this command with the .NET tool PaxosStore.Cli"
            );

    private static void Create(string path)
    {
        if (!Directory.Exists(path))
        {
            Create(System.IO.Path.GetDirectoryName(path)!);
            Durable.CreateDirectory(path);
            Ownership.Inherit(path);
        }
    }

    internal static string GetFullPath(string path) =>
        System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path));
}
