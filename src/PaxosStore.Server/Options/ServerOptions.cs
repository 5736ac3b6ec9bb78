using System.Runtime.CompilerServices;
using PaxosStore.Api;
using PaxosStore.Api.Etcd;
using PaxosStore.Backups;
using PaxosStore.Kv.Machine;
using PaxosStore.Node;
using PaxosStore.S3;
using PaxosStore.Sql;

namespace PaxosStore.Server.Options;

/// <summary>The validated server options, merged from defaults, file, environment and command line.</summary>
internal sealed record ServerOptions
{
    /// <summary>Settings of the member.</summary>
    internal required MemberSettings Member { get; init; }

    /// <summary>The option values, for components that read them directly.</summary>
    internal required OptionValues Values { get; init; }

    /// <summary>TLS on the client ports.</summary>
    internal required ClientTlsOptions ClientTls { get; init; }

    /// <summary>The options of the APIs.</summary>
    internal required ApiOptions Apis { get; init; }

    /// <summary>The schedule of backups; null for none.</summary>
    internal required BackupSettings? Backups { get; init; }

    /// <summary>The Unix sockets that serve the etcd API.</summary>
    internal required IReadOnlyList<Uri> SocketUrls { get; init; }

    /// <summary>The warnings to log at startup.</summary>
    internal required IReadOnlyList<string> Notices { get; init; }

    /// <summary>The listen URLs of the etcd API.</summary>
    internal IReadOnlyList<Uri> EtcdUrls => [.. Member.ListenClientUrls, .. SocketUrls];

    /// <summary>The listen URL under which the dashboard is announced. Null if the dashboard is disabled.</summary>
    internal Uri? DashboardUrl
    {
        get
        {
            Uri[] httpUrls = [.. Member.ListenClientUrls, .. Get(OptionKeys.ListenHttpUrls)];
            var isOn = Get<bool?>("ui")
                ?? httpUrls.Concat(Apis.ConsulUrls).Concat(Apis.ZooKeeperUrls).All(url => url.IsLoopback);
            return isOn ? httpUrls.OrderBy(url => url.IsLoopback).FirstOrDefault() : null;
        }
    }

    /// <summary>Returns the configured value of an option, or its default.</summary>
    internal T Get<T>(OptionKey<T> option) => Values.Get(option);

    /// <inheritdoc cref="OptionValues.Get{T}(string)"/>
    internal T Get<T>(string name) => Values.Get<T>(name);

    /// <exception cref="MemberStartupException">An option is invalid.</exception>
    internal static ServerOptions Load(CommandLine commandLine, IReadOnlyDictionary<string, string> environment)
    {
        var notices = new Notices();
        var (values, file) = Layers.Read(commandLine.Values, EnvironmentLayer.Read(environment, notices), notices);
        var isEtcd = EtcdLauncher.IsOn(environment);
        if (isEtcd)
        {
            EtcdLauncher.Complete(values);
        }

        RequestLimit.Clamp(values, notices);
        var socketUrls = LocalUrls.Complete(values, notices);
        var hasPeerUrl = values.Has(OptionKeys.AdvertisePeerUrls) || values.Has(OptionKeys.InitialCluster);
        var hasListenPeerUrl = values.Has(OptionKeys.ListenPeerUrls);
        var peerIsDetected = DerivedOptions.Complete(values, notices, isEtcd);
        var member = MemberSettings.From(values, OpenDatabase) with
        {
            AdvertisePeerUrlIsDefault = peerIsDetected || !hasPeerUrl,
            ListenPeerUrlIsDefault = !hasListenPeerUrl && !isEtcd,
            AkkaOverrides = file,
            Retention = ReadRetention(values, notices),
        };
        EtcdFlags.Check(values, member.DataDirectory, notices);
        var clientTls = ClientTlsOptions.Read(values);
        var options = new ServerOptions
        {
            Member = member with { PeerTls = clientTls.Restrict(member.PeerTls) },
            Backups = BackupSettings.Read(values, server => new BackupBucket(server)),
            Values = values,
            ClientTls = clientTls,
            Apis = new ApiOptions(values),
            SocketUrls = socketUrls,
            Notices = [],
        };
        CrossChecks.Check(options, notices);
        return options with { Notices = notices.ToLines() };
    }

    /// <summary>
    /// The SQL journal generates code at run time, which a native executable cannot. The native compiler evaluates the
    /// condition and leaves out the code behind it, with the database libraries.
    /// </summary>
    private static IJournalDatabase OpenDatabase(string provider, string connection)
    {
        if (RuntimeFeature.IsDynamicCodeSupported)
        {
            return SqlStorage.Create(provider, connection);
        }

        throw new MemberStartupException(
            "the native executable has no SQL storage: run this member with the .NET tool PaxosStore.Server"
        );
    }

    private static Retention ReadRetention(OptionValues values, List<string> notices)
    {
        // The retention applies to the whole cluster. Retention.Default stands for "not configured", so that a member
        // without this option does not override one that has it.
        const string name = "auto-compaction-retention";
        var mode = values.Get<string>("auto-compaction-mode");
        var retention = values.Has(name)
            ? values.Parse(name, text => AutoCompaction.Parse(mode, text))
            : Retention.Default;
        if (retention.Revisions > 0 && values.Get<string>(name).Any(char.IsLetter))
        {
            notices.Add(
                $"{values[name].Source}: as in etcd, the mode 'revision' reads a duration as {retention.Revisions} "
                    + "revisions; give a number, or use the mode 'periodic'"
            );
        }

        return retention;
    }
}
