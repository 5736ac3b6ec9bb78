using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Output;
using PaxosStore.Cli.Parsing;
using PaxosStore.Cli.Snapshots;
using PaxosStore.Cli.Tls;
using PaxosStore.Formats;
using PaxosStore.Formats.Age;

namespace PaxosStore.Cli.Setup;

/// <summary>Writes everything that the hosts of a cluster need.</summary>
internal static class InitCommand
{
    private const string RootUser = CertificateAuthority.RootUser;
    private const string BackupKeyName = "backup.key";
    private const int DefaultClientPort = 2379;
    private const int DefaultPeerPort = 2380;

    // etcd has the default ports while both run.
    private const int PortOffsetBesideEtcd = 100;

    private static readonly Argument<string[]> Members = new("NAME=HOST[,...]")
    {
        Description = "A member and its address or host name. Further ones go only into its certificate.",
        Arity = ArgumentArity.OneOrMore,
    };
    private static readonly Option<string> Folder = Symbols.Text(
        "--dir",
        "DIR",
        "Directory for the files (default: the current one)."
    );
    private static readonly Option<string> Join = Symbols.Text(
        "--join",
        "HOST,...",
        "Hosts of a running cluster, to which the members add themselves. The directory must have its CA. The members "
            + "get the ports, the TLS settings and the options in the folder of the first host."
    );
    private static readonly Option<bool> Agent = Symbols.Switch(
        "--agent",
        "Prepare hosts for the Consul agent instead of members. NAME is the node, and --join names the members."
    );
    private static readonly Option<string> Bucket = Symbols.Text(
        "--backup-bucket",
        "ADDRESS",
        $"Upload encrypted backups to s3://BUCKET/FOLDER. The key is {BackupKeyName}, which the command creates."
    );
    private static readonly Option<string> Recipient = Symbols.Text(
        "--backup-recipient",
        "KEY",
        "Encrypt backups to this public key (age1...), instead of a new one."
    );
    private static readonly Option<long?> ClientPort = Port("--client-port", DefaultClientPort);
    private static readonly Option<long?> PeerPort = Port("--peer-port", DefaultPeerPort);

    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "init",
            "Write a folder for each host of a cluster: certificates, configuration and systemd unit.",
            Run,
            [
                Members,
                Folder,
                Join,
                Agent,
                Bucket,
                Recipient,
                ClientPort,
                PeerPort,
                TlsCommands.Days,
                .. EtcdSite.Options,
            ],
            "Example: paxosctl init n1=10.0.0.1 n2=10.0.0.2 n3=10.0.0.3\n\nThe command writes tls/ with a CA that is "
                + "valid for ten years, hosts/NAME/ for each member, and paxosctl.conf. It replaces no file. Run it "
                + "on a machine that is not a member, and keep the directory private."
        );

    private static Task<int> Run(CommandContext context)
    {
        if (context.Get(Agent))
        {
            var servers = context.Get(Join)
                ?? throw new UsageException($"{Agent.Name} needs the members in {Join.Name}");
            var nodes = Subject.ParseAll(context.Get(Members));
            AgentSetup.Run(context, context.Get(Folder) ?? ".", nodes, Subject.ParseHosts(servers));
            return Task.FromResult(Ctl.Success);
        }

        var directory = Path.GetFullPath(context.Get(Folder) ?? ".");
        var tls = Path.Combine(directory, HostFolder.TlsName);
        var clientFile = Path.Combine(directory, Installation.ClientFileName);
        var layout = ReadLayout(context, directory);
        var isNew = layout.Join.Count == 0;
        Subject[] subjects = isNew ? [.. layout.Members, new Subject(RootUser, [])] : [.. layout.Members];
        string[] folders = [.. layout.Members.Select(member => HostFolder.GetPath(directory, member.Name))];

        var advice = isNew
            ? "choose another --dir for a new cluster, or add a member with --join"
            : "choose another name, or delete the files with this one";
        CertificateAuthority.RequireUnused(tls, subjects, advice);
        var needsKey = isNew && layout is { Bucket: not null, Recipient: null };
        var keyFile = needsKey ? Path.Combine(directory, BackupKeyName) : null;
        string?[] files = isNew ? [.. folders, clientFile, keyFile] : [.. folders];
        if (Array.Find(files, Path.Exists) is { } existing)
        {
            throw new CtlException($"{existing} exists, so nothing was written: {advice}");
        }

        var needed = HostFolder.SharedFiles.Append("ca.key").Select(name => Path.Combine(tls, name));
        if (!isNew && needed.FirstOrDefault(file => !File.Exists(file)) is { } missing)
        {
            throw new CtlException($"{missing} is missing: specify the directory of the first 'init' with --dir");
        }

        var authority = isNew ? CertificateAuthority.Create(tls, advice) : new CertificateAuthority(tls);
        foreach (var subject in subjects)
        {
            authority.Issue(subject, TlsCommands.GetDays(context), isMember: layout.Members.Contains(subject));
        }

        if (keyFile is not null)
        {
            layout = layout with { Recipient = BackupKey.Create(keyFile) };
            context.Output.Warn(BackupKey.Advise(keyFile));
        }

        if (isNew)
        {
            layout.Etcd?.WriteOperatorFiles(tls);
            Durable.WriteFile(clientFile, layout.FormatClientFile(isForHost: false));
        }

        foreach (var member in layout.Members)
        {
            HostFolder.Write(directory, layout, member);
        }

        context.Output.Result(
            DescribeNextSteps(context.Get(Folder) ?? "", layout, clientFile),
            new JsonObject
            {
                ["hosts"] = new JsonArray([.. folders]),
                ["tls"] = tls,
                ["config_file"] = clientFile,
            }
        );
        return Task.FromResult(Ctl.Success);
    }

    private static ClusterLayout ReadLayout(CommandContext context, string directory)
    {
        var members = Subject.ParseAll(context.Get(Members));
        if (members.Find(member => member.Hosts.Length == 0) is { } user)
        {
            throw new UsageException(
                $"specify the address of {user.Name}, such as {user.Name}=10.0.0.1; 'paxosctl tls issue' adds users"
            );
        }

        // A member's certificate would sign in as that user.
        if (members.Exists(member => member.Name.Equals(RootUser, StringComparison.OrdinalIgnoreCase)))
        {
            throw new UsageException($"{RootUser} is the name of a user; choose another for the member");
        }

        var join = context.Get(Join) is { } hosts ? Subject.ParseHosts(hosts) : [];
        var model = join.Length > 0 ? ModelMember.Find(directory, join) : null;
        var etcd = EtcdSite.Read(context, members);
        var hasEtcdAuthority = File.Exists(Path.Combine(directory, HostFolder.TlsName, EtcdSite.Authorities));
        if (join.Length > 0)
        {
            etcd = FollowModel(model, etcd, hasEtcdAuthority);
        }

        var offset = etcd is null ? 0 : PortOffsetBesideEtcd;
        var layout = new ClusterLayout(
            [.. members.Select(member => etcd?.AddNames(member) ?? member)],
            join,
            (int)(context.Get(ClientPort) ?? model?.ClientUrl?.Port ?? DefaultClientPort + offset),
            (int)(context.Get(PeerPort) ?? model?.PeerUrl?.Port ?? DefaultPeerPort + offset),
            etcd
        )
        {
            Model = model,
            KnowsEtcdAuthority = join.Length > 0 ? hasEtcdAuthority : etcd?.TlsDirectory is not null,
            Bucket = context.Get(Bucket) is { } bucket ? BackupListing.ParseAddress(bucket) : null,
            Recipient = context.Get(Recipient) is { } key ? ParseRecipient(key) : null,
        };
        if (
            layout is { Join.Count: > 0, Bucket: not null, Recipient: null }
            && model?.Config.Get("backup-recipients") is null
        )
        {
            throw new UsageException($"a new member needs the backup-recipients of the others: add {Recipient.Name}");
        }

        if (layout.Hosts.FirstOrDefault(host => host is "0.0.0.0" or "::" or ['*', ..]) is { } wildcard)
        {
            throw new UsageException($"nobody can connect to {wildcard}; begin with the address of one host");
        }

        var sharing = layout.Hosts.CountBy(host => host, StringComparer.OrdinalIgnoreCase);
        if (sharing.FirstOrDefault(host => host.Value > 1).Key is { } shared)
        {
            throw new UsageException($"two members have the address {shared}; each needs its own");
        }

        var taken = layout.TakeOverPort;
        return layout.ClientPort != layout.PeerPort && layout.ClientPort != taken && layout.PeerPort != taken
            ? layout
            : throw new UsageException($"{ClientPort.Name}, {PeerPort.Name} and the port of an etcd must differ");
    }

    /// <summary>
    /// Returns the etcd whose certificates the joining members need, or null. The model decides, not the options: one
    /// member without TLS would open the whole cluster.
    /// </summary>
    private static EtcdSite? FollowModel(ModelMember? model, EtcdSite? etcd, bool hasEtcdAuthority) =>
        model switch
        {
            null when etcd is not null || hasEtcdAuthority => throw new CtlException(
                "no folder shows the ports and the TLS settings that this cluster has from etcd: copy a member's "
                    + $"{Installation.ServerFile} into {HostFolder.ParentName}/NAME"
            ),
            not { HasEtcdCertificate: true } => null,
            _ when etcd?.TlsDirectory is not null => etcd,
            _ => throw new UsageException(
                $"{model.Config.Path} serves a certificate of etcd's CA: add {EtcdSite.CertificateOptions} with one "
                    + "for each new member"
            ),
        };

    private static AgeRecipient ParseRecipient(string text) =>
        AgeRecipient.TryParse(text)
        ?? throw new UsageException($"{Recipient.Name} is invalid; expected a public key that begins with age1");

    private static string DescribeNextSteps(string directory, ClusterLayout layout, string clientFile)
    {
        const string Archive = "paxosstore-*.tar.gz";
        var copies =
            from member in layout.Members
            let folder = Format.Quote(HostFolder.GetPath(directory, member.Name))
            let target = Format.Quote($"root@{ClusterLayout.Bracket(member.Hosts[0])}:")
            select $"  scp -r {folder} {Archive} {target}";
        var isNew = layout.Join.Count == 0;
        var installs = layout.Members.Select(member =>
            $"  ssh root@{member.Hosts[0]} {member.Name}/install.sh {(isNew ? "--new-cluster " : "")}{Archive}"
        );
        var export = $"export {Installation.ClientFileVariable}={Format.Quote(clientFile)}";
        var last = layout switch
        {
            { Join.Count: > 0 } => """
                A new member adds itself without a vote. Unless 'paxosctl member add' came first, promote it once
                it has caught up:

                  paxosctl member promote NAME
                """,
            { Etcd.Port: var port } => $"""
                Then rehearse the migration. Add no user, because etcd brings its own:

                  {export}
                  paxosctl migrate etcd {ClusterLayout.Bracket(layout.Members[0].Hosts[0])}:{port} --dry-run
                """,
            _ => $"""
                Then enable authentication, and check the cluster:

                  {export}
                  paxosctl user add root
                  paxosctl auth enable
                  paxosctl doctor
                """,
        };
        var once = isNew ? "\n\nUse --new-cluster only now. Omit it before a restore, and to replace a lost host." : "";
        var credentials = layout.Bucket is null
            ? ""
            : $"\nUnless the hosts have a role for the bucket, write its credentials to the file "
                + $"{HostFolder.EnvironmentName} in each folder.";
        var origin = layout.Model is { } model ? $"\nThe options are those of {model.Config.Path}." : "";
        var notes = origin + credentials;
        return $"""
            Wrote a folder for each host. The directories tls and hosts hold keys, so keep them private.{notes}
            Copy each folder and the release archive to its host, and install them:

            {string.Join('\n', copies.Concat(installs))}{once}

            {last}
            """;
    }

    private static Option<long?> Port(string name, int defaultPort) =>
        Symbols.Integer(
            name,
            "PORT",
            $"The port on every member (default {defaultPort}, or {defaultPort + PortOffsetBesideEtcd} beside etcd).",
            min: 1024,
            max: 65_535
        );
}
