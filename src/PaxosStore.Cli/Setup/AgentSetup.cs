using System.Net;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Tls;

namespace PaxosStore.Cli.Setup;

/// <summary>Writes the folders of hosts that run the Consul agent.</summary>
internal static class AgentSetup
{
    private const string ConfigDirectory = "/etc/paxosstore-agent";
    private const int ConsulPort = 8500;

    /// <param name="context">The running command.</param>
    /// <param name="directory">The directory of the first <c>init</c>.</param>
    /// <param name="nodes">The names and addresses of the hosts.</param>
    /// <param name="servers">The hosts of the members.</param>
    internal static void Run(CommandContext context, string directory, List<Subject> nodes, string[] servers)
    {
        if (nodes.Find(node => node.Hosts is not [var host] || !IPAddress.TryParse(host, out _)) is { } invalid)
        {
            throw new UsageException($"specify one IP address for {invalid.Name}, such as {invalid.Name}=10.0.0.5");
        }

        const string Advice = "choose another name, or delete the files with this one";
        var authority = new CertificateAuthority(Path.GetFullPath(HostFolder.TlsName, Path.GetFullPath(directory)));
        Subject[] holders = [.. nodes.Select(node => new Subject(Subject.CheckName($"agent-{node.Name}"), []))];
        string[] folders = [.. holders.Select(holder => HostFolder.GetPath(directory, holder.Name))];
        CertificateAuthority.RequireUnused(authority.Files.Path, holders, Advice);
        if (Array.Find(folders, Path.Exists) is { } existing)
        {
            throw new CtlException($"{existing} exists, so nothing was written: {Advice}");
        }

        // After a move from etcd, the members serve with etcd's CA, or without TLS.
        var client = ClientConfig.Read(Path.Combine(directory, Installation.ClientFileName));
        var authorities = Path.GetFileName(client.GetValueOrDefault(CommonOptions.CaCert));
        List<string> commands = [];
        foreach (var (node, holder, folder) in nodes.Zip(holders, folders))
        {
            authority.Issue(holder, TlsCommands.GetDays(context), isMember: false);
            string[] tls = [authorities ?? PemDirectory.Authorities, $"{holder.Name}.crt", $"{holder.Name}.key"];
            HostFolder.CopyTls(directory, folder, tls);
            HostFolder.WriteInstaller(folder, "paxosstore-agent.service");
            Durable.WriteFile(
                Path.Combine(folder, "agent.env"),
                FormatEnvironment(node, servers, authorities is null ? [] : tls)
            );
            Durable.WriteFile(Path.Combine(folder, "agent.token"), "");
            Durable.WriteFile(Path.Combine(folder, "default.token"), "");
            var target = Format.Quote($"root@{ClusterLayout.Bracket(node.Hosts[0])}:");
            commands.Add($"  scp -r {Format.Quote(folder)} paxosstore-*.tar.gz {target}");
            commands.Add($"  ssh root@{node.Hosts[0]} {holder.Name}/install.sh paxosstore-*.tar.gz");
        }

        context.Output.Result(
            $"""
            Wrote a folder for each agent. The members need consul = true.
            With ACLs, write a token that may write the node to agent.token, and one for DNS to default.token.
            Copy each folder and the release archive to its host, and install them. That stops Consul's agent:

            {string.Join('\n', commands)}
            """,
            new JsonObject { ["hosts"] = new JsonArray([.. folders.Select(Path.GetFullPath)]) }
        );
    }

    /// <param name="node">The host.</param>
    /// <param name="servers">The hosts of the members.</param>
    /// <param name="tls">The CA file, the certificate and the key; empty if the members serve no TLS.</param>
    private static string FormatEnvironment(Subject node, string[] servers, string[] tls)
    {
        var scheme = tls.Length > 0 ? Uri.UriSchemeHttps : Uri.UriSchemeHttp;
        var urls = servers.Select(host => $"{scheme}://{ClusterLayout.Bracket(host)}:{ConsulPort}");
        string[] flags =
        [
            $"--node {node.Name} --advertise {node.Hosts[0]} --config-dir /etc/consul.d",
            $"--servers {string.Join(',', urls)}",
            $"--token-file {ConfigDirectory}/agent.token",
            $"--default-token-file {ConfigDirectory}/default.token",
            .. tls.Zip(["ca-file", "cert-file", "key-file"], (file, flag) => $"--{flag} {ConfigDirectory}/tls/{file}"),
        ];
        return $"""
            # After a change, run "systemctl restart paxosstore-agent". "paxosstore agent --help" lists all flags.
            AGENT_FLAGS="{string.Join(" \\\n  ", flags)}"

            """;
    }
}
