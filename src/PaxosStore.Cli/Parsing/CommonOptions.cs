using System.CommandLine;

namespace PaxosStore.Cli.Parsing;

/// <summary>The options that several commands share.</summary>
internal static class CommonOptions
{
    internal const int DefaultTimeoutSeconds = 10;

    internal static readonly Option<string> Endpoints = Symbols.Text(
        "--endpoints",
        "ADDRESSES",
        "Member addresses, tried in order (default 127.0.0.1:2379; env PAXOSCTL_ENDPOINTS)."
    );

    internal static readonly Option<string> User = Symbols.Text(
        "--user",
        "NAME[:PASSWORD]",
        "The user (env PAXOSCTL_USER). A missing password comes from PAXOSCTL_PASSWORD or a prompt."
    );

    internal static readonly Option<string> CaCert = Symbols.Text(
        "--cacert",
        "FILE",
        "CA of the members' certificates (env PAXOSCTL_CACERT)."
    );

    internal static readonly Option<string> Cert = Symbols.Text(
        "--cert",
        "FILE",
        "Client certificate (env PAXOSCTL_CERT)."
    );

    internal static readonly Option<string> Key = Symbols.Text(
        "--key",
        "FILE",
        "Key of the client certificate (env PAXOSCTL_KEY)."
    );

    internal static readonly Option<long?> Timeout = Symbols.Seconds(
        "--timeout",
        $"Request timeout (default {DefaultTimeoutSeconds}).",
        min: 1,
        max: 86_400
    );

    /// <summary>The options of every command that connects to a cluster.</summary>
    internal static readonly Option[] Connection = [Endpoints, User, CaCert, Cert, Key, Timeout];

    internal static readonly Option<string> WriteOut = new Option<string>("--write-out", "-w")
    {
        Description = "Output format (default table).",
        Recursive = true,
    }.AcceptOnlyFromAmong("table", "json");

    internal static readonly Option<bool> WholeCluster = Symbols.Switch(
        "--cluster",
        "Use all members, not only the endpoints."
    );
}
