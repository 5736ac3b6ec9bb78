using PaxosStore.Cli.Commands;
using PaxosStore.Cli.Connections;
using PaxosStore.Client.Administration;

namespace PaxosStore.Cli.Doctor;

/// <summary>Collects the facts about a cluster. It only reads, and needs a user only for the alarms.</summary>
internal sealed class Examination(Session session)
{
    private const int MaxSamples = 5;
    private static readonly TimeSpan SampleInterval = TimeSpan.FromSeconds(1);

    internal async Task<ClusterFacts> RunAsync()
    {
        var endpoints = session.Cluster.Endpoints;
        var (directory, members) = await ObserveMembersAsync();
        Uri[] answering =
        [
            .. members
                .Where(member => member.Metrics is not null)
                .OrderByDescending(member => member.HasLeader && member.Entry is { IsVoting: true })
                .Select(member => member.Endpoint!)
                .DefaultIfEmpty(endpoints[0]),
        ];

        // Without a quorum, each of these requests waits for its timeout.
        var client = session.Cluster.Connect(answering);
        var read = client.Members.ListAsync(serializable: false, session.Cancellation).TryAsync();
        var status = client.Maintenance.GetStatusAsync(session.Cancellation).TryAsync();
        var auth = AuthCommands
            .ReadStatusAsync(session.Cluster.ConnectAnonymously(answering), session.Cancellation)
            .TryAsync();
        members = await SampleAgainAsync(members);
        var usesTls = answering.Any(url => url.Scheme == Uri.UriSchemeHttps);
        return new ClusterFacts(
            members,
            directory,
            (await read).Failure,
            await status,
            await auth,
            usesTls ? session.Cluster.Tls.ClientCertificateContext?.TargetCertificate : null,
            TimeProvider.System.GetUtcNow()
        );
    }

    /// <summary>Samples all members once. This needs neither a quorum nor a user.</summary>
    internal async Task<(Attempt<MemberDirectory> Directory, MemberFacts[] Members)> ObserveMembersAsync()
    {
        var endpoints = session.Cluster.Endpoints;
        var directory = await MemberDirectory.ReadLocalAsync(session, endpoints).TryAsync();
        return (directory, await FindMembersAsync(endpoints, directory.Value));
    }

    /// <summary>Finds each member by the ID in its metrics, because a forwarded port differs from its URL.</summary>
    private async Task<MemberFacts[]> FindMembersAsync(IEnumerable<Uri> endpoints, MemberDirectory? directory)
    {
        var published = directory?.Members.Select(MemberDirectory.GetEndpoint).OfType<Uri>() ?? [];
        var found = await Task.WhenAll(
            endpoints.Union(published).Select(url => SampleAsync(new MemberFacts(url.Authority, null, url, null, null)))
        );
        return directory is null ? found : [.. directory.Members.Select(Match)];

        MemberFacts Match(ClusterMember entry)
        {
            var name = directory.GetName(entry.Id);
            if (
                Array.Find(found, page => page.Metrics?.GetLabel("etcd_server_id", "server_id") == $"{entry.Id:x}") is
                { } match
            )
            {
                return match with { Name = name, Entry = entry };
            }

            var url = MemberDirectory.GetEndpoint(entry);
            var failure = url is null
                ? "it has published no client URL"
                : found.First(page => page.Endpoint == url).Failure ?? "another member answers at its client URL";
            return new MemberFacts(name, entry, url, null, failure);
        }
    }

    /// <summary>Samples once more, and again while a member is behind, so that brief lag is no finding.</summary>
    private async Task<MemberFacts[]> SampleAgainAsync(MemberFacts[] members)
    {
        members = [.. members.Select(member => member with { Earlier = member.Metrics })];
        for (var sample = 1; sample < MaxSamples && members.Any(member => member.Metrics is not null); sample++)
        {
            await Task.Delay(SampleInterval, session.Cancellation);
            members = await Task.WhenAll(
                members.Select(member => member.Metrics is null ? Task.FromResult(member) : SampleAsync(member))
            );
            if (!ConsensusChecks.FindLagging(members).Any())
            {
                break;
            }
        }

        return members;
    }

    private async Task<MemberFacts> SampleAsync(MemberFacts member)
    {
        var client = session.Cluster.ConnectAnonymously([member.Endpoint!]);
        var (page, failure) = await MetricsPage.ReadAsync(client, session.Cancellation).TryAsync();
        return member with { Metrics = page, Failure = failure?.Reason };
    }
}
