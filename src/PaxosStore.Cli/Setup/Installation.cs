namespace PaxosStore.Cli.Setup;

/// <summary>The paths on a member's host. install.sh and config/paxosstore.service use the same.</summary>
internal static class Installation
{
    internal const string ConfigDirectory = "/etc/paxosstore";
    internal const string DataDirectory = "/var/lib/paxosstore/data";
    internal const string BackupDirectory = "/var/backups/paxosstore";

    internal const string ServerFileName = "paxosstore.conf";
    internal const string ClientFileName = "paxosctl.conf";
    internal const string ServerFile = $"{ConfigDirectory}/{ServerFileName}";
    internal const string ClientFile = $"{ConfigDirectory}/{ClientFileName}";

    internal const string ServerFileVariable = "PAXOSSTORE_CONFIG_FILE";
    internal const string ClientFileVariable = "PAXOSCTL_CONFIG_FILE";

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
