using PaxosStore.Api;
using PaxosStore.Api.Etcd;
using PaxosStore.Backups;
using PaxosStore.Formats.S3;
using PaxosStore.Kv.Machine;
using PaxosStore.Node;
using PaxosStore.Platform.Options;

namespace PaxosStore.Embedded;

/// <summary>A member's <see cref="EmbeddedOptions"/> after the server's own parsers have checked them.</summary>
internal sealed record EmbeddedSettings(
    MemberSettings Member,
    ClientTlsOptions ClientTls,
    BackupSettings? Backups,
    EtcdApiOptions Etcd,
    CommonOptions Common
)
{
    /// <exception cref="MemberStartupException">An option is invalid.</exception>
    internal static EmbeddedSettings From(
        EmbeddedOptions options,
        JournalDatabaseFactory? databases = null,
        BackupBucketFactory? buckets = null
    )
    {
        if (options.CompactionRetention < TimeSpan.Zero)
        {
            throw new MemberStartupException("CompactionRetention is negative. Set it to a duration such as 01:00:00.");
        }

        var values = new InstancePlan(options).Values;
        var member = ReadMemberSettings(values, options, databases);
        var tls = ClientTlsOptions.Read(values);
        CheckTls(tls.Settings, member.ListenClientUrls);
        return new EmbeddedSettings(
            options.Adjust(member with { PeerTls = tls.Restrict(member.PeerTls) }),
            tls,
            BackupSettings.Read(values, buckets),
            new EtcdApiOptions(values),
            new CommonOptions(values)
        );
    }

    private static MemberSettings ReadMemberSettings(
        OptionValues values,
        EmbeddedOptions options,
        JournalDatabaseFactory? databases
    )
    {
        var settings = MemberSettings.From(values, databases) with
        {
            Retention = options.CompactionRetention is { } age ? new Retention(age) : Retention.Default,

            // The peer port gives all data to whoever speaks its protocol, such as another user of the host.
            ListensForPeers =
                values.Has(OptionKeys.InitialCluster)
                || values.Has(OptionKeys.Join)
                || values.Has(OptionKeys.ListenPeerUrls)
                || values.Has(OptionKeys.AdvertisePeerUrls),
        };
        return values.Has(OptionKeys.ListenClientUrls)
            ? settings
            : settings with
            {
                ListenClientUrls = [],
                AdvertiseClientUrls = [],
            };
    }

    private static void CheckTls(TlsSettings tls, IReadOnlyList<Uri> listenUrls)
    {
        if (listenUrls.FirstOrDefault(MemberSettings.IsTls) is { } secure)
        {
            tls.Check(secure);
        }
        else if (
            listenUrls.Count > 0
            && tls is not { HasFiles: false, Auto: false, IsMutual: false, CrlFile: "", AllowedHosts: [] }
        )
        {
            throw new MemberStartupException(
                "ListenClientUrl is not https, so it would admit every caller, unencrypted, in spite of the settings "
                    + "for client certificates. Use https://, or remove those settings."
            );
        }
    }
}
