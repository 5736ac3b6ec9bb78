namespace PaxosStore.Cli.Setup;

/// <summary>The paths on a member's host. host.sh and config/paxosstore.service use the same.</summary>
internal static class Installation
{
    internal const string ConfigDirectory = "/etc/paxosstore";
    internal const string DataDirectory = "/var/lib/paxosstore/data";
    internal const string BackupDirectory = "/var/backups/paxosstore";

    internal const string Service = "paxosstore";
    internal const string AgentService = "paxosstore-agent";

    /// <summary>The directory of certificates, on a host and in the directory of <c>init</c>.</summary>
    internal const string TlsName = "tls";

    /// <summary>The file with the variables of the service, such as the credentials for a bucket.</summary>
    internal const string EnvironmentName = "paxosstore.env";

    /// <summary>The drop-in that lets the service write to directories elsewhere.</summary>
    internal const string DropInName = $"{Service}.service.d/directories.conf";

    internal const string ServerFileName = "paxosstore.conf";
    internal const string ClientFileName = "paxosctl.conf";
    internal const string ServerFile = $"{ConfigDirectory}/{ServerFileName}";
    internal const string ClientFile = $"{ConfigDirectory}/{ClientFileName}";

    internal const string ServerFileVariable = "PAXOSSTORE_CONFIG_FILE";
    internal const string ClientFileVariable = "PAXOSCTL_CONFIG_FILE";

    /// <summary>Returns an embedded script or systemd unit.</summary>
    internal static string ReadResource(string name)
    {
        using var resource = new StreamReader(typeof(Installation).Assembly.GetManifestResourceStream(name)!);
        return resource.ReadToEnd().ReplaceLineEndings("\n");
    }

    /// <summary>Names the installed configuration files in the variables that are not set.</summary>
    internal static void AddDefaults(Dictionary<string, string> environment)
    {
        if (File.Exists(ServerFile))
        {
            environment.TryAdd(ServerFileVariable, ServerFile);
        }

        if (File.Exists(ClientFile))
        {
            environment.TryAdd(ClientFileVariable, ClientFile);
        }
    }
}
