using PaxosStore.Cli.Tls;
using PaxosStore.Formats;

namespace PaxosStore.Cli.Setup;

/// <summary>Writes the folder that the host of a member or an agent installs. Only its owner can open it.</summary>
internal static class HostFolder
{
    /// <summary>The directory of all folders. It lies beside that of the CA.</summary>
    internal const string ParentName = "hosts";

    /// <summary>The directory of certificates, in a folder and beside the folders.</summary>
    internal const string TlsName = "tls";

    /// <summary>The optional file with the variables of the service, such as the credentials for a bucket.</summary>
    internal const string EnvironmentName = "paxosstore.env";

    private const string Installer = "install.sh";

    internal static string GetPath(string directory, string name) => Path.Combine(directory, ParentName, name);

    /// <summary>Returns the files that a host needs from the CA's directory, besides its own.</summary>
    internal static string[] SharedFiles =>
        [PemDirectory.Authorities, PemDirectory.Revocations, "root.crt", "root.key"];

    internal static void Write(string directory, ClusterLayout layout, Subject member)
    {
        var folder = GetPath(directory, member.Name);
        string[] ofEtcd = layout.KnowsEtcdAuthority ? [EtcdSite.Authorities] : [];
        CopyTls(directory, folder, [.. SharedFiles, .. ofEtcd, $"{member.Name}.crt", $"{member.Name}.key"]);
        layout.Etcd?.WriteHostFiles(member, Path.Combine(folder, TlsName));
        if (layout.Model is { } model && Path.Combine(model.Folder, EnvironmentName) is var file && File.Exists(file))
        {
            Durable.WriteFile(Path.Combine(folder, EnvironmentName), File.ReadAllBytes(file));
        }

        Durable.WriteFile(Path.Combine(folder, Installation.ServerFileName), layout.FormatServerFile(member));
        Durable.WriteFile(Path.Combine(folder, Installation.ClientFileName), layout.FormatClientFile(isForHost: true));
        WriteInstaller(folder, "paxosstore.service");
    }

    /// <summary>Copies files of the CA's directory into a folder.</summary>
    internal static void CopyTls(string directory, string folder, IEnumerable<string> names)
    {
        Durable.CreateDirectory(Path.Combine(folder, TlsName));
        foreach (var name in names)
        {
            var content = File.ReadAllBytes(Path.Combine(directory, TlsName, name));
            Durable.WriteFile(Path.Combine(folder, TlsName, name), content);
        }
    }

    /// <summary>Writes a systemd unit, and the script that installs a folder.</summary>
    internal static void WriteInstaller(string folder, string unit)
    {
        foreach (var name in (string[])[unit, Installer])
        {
            using var resource = new StreamReader(typeof(HostFolder).Assembly.GetManifestResourceStream(name)!);
            Durable.WriteFile(Path.Combine(folder, name), resource.ReadToEnd().ReplaceLineEndings("\n"));
        }

        if (!OperatingSystem.IsWindows())
        {
            var installer = Path.Combine(folder, Installer);
            File.SetUnixFileMode(installer, File.GetUnixFileMode(installer) | UnixFileMode.UserExecute);
        }
    }

    /// <summary>Renews the folders' copies of the CA's files, so that a folder can still set up a lost host.</summary>
    /// <param name="tls">The CA's directory.</param>
    internal static void UpdateAll(string tls)
    {
        var parent = Path.GetFullPath(Path.Combine(tls, "..", ParentName));
        var copies =
            from folder in Directory.Exists(parent) ? Directory.GetDirectories(parent) : []
            where Directory.Exists(Path.Combine(folder, TlsName))
            from copy in Directory.GetFiles(Path.Combine(folder, TlsName))
            select (Copy: copy, Original: Path.Combine(tls, Path.GetFileName(copy)));
        foreach (var (copy, original) in copies.Where(file => File.Exists(file.Original)))
        {
            Durable.WriteFile(copy, File.ReadAllBytes(original));
        }
    }
}
