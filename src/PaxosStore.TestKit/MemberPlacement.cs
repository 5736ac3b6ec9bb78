using System.Collections.Concurrent;
using System.Data.Common;
using System.Net.Sockets;
using PaxosStore.Client;
using PaxosStore.Embedded;
using PaxosStore.Node;

namespace PaxosStore.TestKit;

/// <summary>
/// Moves the files and ports of the embedded members into the scenario. A member keeps the peer URL that the
/// application gives it, such as <c>http://10.0.0.1:2380</c>: the kit takes whoever dials that URL to the right node.
/// </summary>
internal sealed class MemberPlacement(Network network, ScenarioStore store)
{
    // The names under which SQLite's connection string takes the file.
    private static readonly string[] FileKeys = ["Data Source", "DataSource", "Filename"];

    private static readonly TimeSpan RetryInterval = TimeSpan.FromMilliseconds(100);

    private readonly ConcurrentDictionary<(string Host, int Port), ApplicationNode> _peers = new();

    /// <summary>Changes the options after the application has set them.</summary>
    public void Place(EmbeddedOptions options, NodeHost host)
    {
        var directory = Path.Combine(host.Node.Directory, "member");
        options.DataDirectory = directory;
        options.HostName = host.Node.Role.Name;
        options.OwnsProcess = false;

        // A node that Members does not name is a client. The configured endpoints may be those of production.
        options.CreateClient = loggers => store.CreateClient(host, loggers);
        var settings = options.Settings;
        if (FindSetting(settings, "backup-dir") is { } backups)
        {
            settings[backups] = Path.Combine(host.Node.Directory, "backups");
        }

        if (
            FindSetting(settings, "storage-provider") is { } provider
            && settings[provider].StartsWith("SQLite", StringComparison.OrdinalIgnoreCase)
            && FindSetting(settings, "storage-connection") is { } connection
        )
        {
            settings[connection] = MoveSqliteFile(settings[connection], directory);
        }

        options.Adjust = member => Place(member with { DataDirectory = directory }, host);
    }

    /// <summary>Returns the key under which the application has set an option, in any spelling.</summary>
    private static string? FindSetting(IDictionary<string, string> settings, string name) =>
        settings.Keys.LastOrDefault(key =>
            key.Replace('_', '-').Equals(name, StringComparison.OrdinalIgnoreCase)
            && !string.IsNullOrEmpty(settings[key])
        );

    private static string MoveSqliteFile(string connectionString, string directory)
    {
        var connection = new DbConnectionStringBuilder { ConnectionString = connectionString };
        foreach (var key in FileKeys)
        {
            // The member refuses a database in memory, and must do so here too.
            if (connection.TryGetValue(key, out var file) && file is string path and not ":memory:")
            {
                connection[key] = Path.Combine(directory, Path.GetFileName(path));
            }
        }

        return connection.ConnectionString;
    }

    private static Uri LoopbackUrl(string scheme, int port) => new($"{scheme}://{NodeHost.Hostname}:{port}");

    private static Uri DefaultPeerUrl(ApplicationNode node) => LoopbackUrl(Uri.UriSchemeHttp, node.PeerPort);

    private static (string, int) KeyOf(string host, int port) => (host.Trim('[', ']').ToUpperInvariant(), port);

    private MemberSettings Place(MemberSettings member, NodeHost host)
    {
        if (store.InitialMembers.Count == 0)
        {
            throw new InvalidOperationException(
                "This node embeds a member, but no initial participant does, so the scenario uses a temporary store. "
                    + "Add a role that calls AddPaxosStore to InitialParticipants."
            );
        }

        var node = host.Node;
        if (member is { AdvertisePeerUrlIsDefault: true, JoinUrls: [] })
        {
            member = AddToCluster(member, node);
            if (member.JoinUrls.Count > 0 && !PaxosMember.HasMember(member.DataDirectory))
            {
                // A host starts on a thread of its own, which may block.
                AddLearnerAsync(MemberSettings.FormatUrl(member.AdvertisePeerUrl), host.Killed)
                    .GetAwaiter()
                    .GetResult();
            }
        }

        Claim(member.AdvertisePeerUrl, node);
        Uri[] clientUrls = [LoopbackUrl(Uri.UriSchemeHttp, node.ClientPort)];
        return member with
        {
            ListenPeerUrl = LoopbackUrl(member.ListenPeerUrl.Scheme, node.PeerPort),
            ListenPeerUrlIsDefault = false,
            ListensForPeers = true,
            ListenClientUrls = clientUrls,
            AdvertiseClientUrls = clientUrls,
            DialPeer = (peer, port, cancellation) => DialAsync(host, peer, port, cancellation),
        };
    }

    /// <summary>Stands in for a deployment that gives each instance its name and its peers.</summary>
    private MemberSettings AddToCluster(MemberSettings member, ApplicationNode node)
    {
        var isInitial = store.InitialMembers.Contains(node);
        var members = isInitial ? store.InitialMembers : [node];
        return member with
        {
            Name = node.Role.Name,
            AdvertisePeerUrl = DefaultPeerUrl(node),
            AdvertisePeerUrlIsDefault = false,
            InitialCluster = members.ToDictionary(peer => peer.Role.Name, DefaultPeerUrl),
            JoinUrls = isInitial ? [] : [.. store.InitialMembers.Select(DefaultPeerUrl)],
        };
    }

    /// <summary>Stands in for the administrator who adds an instance before it starts.</summary>
    private async Task AddLearnerAsync(string peerUrl, CancellationToken cancellation)
    {
        var members = store.Client.Members;
        using var retries = new PeriodicTimer(RetryInterval);
        do
        {
            try
            {
                var listed = await members.ListAsync(cancellationToken: cancellation);
                if (!listed.Any(member => member.PeerUrls.Contains(peerUrl)))
                {
                    await members.AddAsync(peerUrl, isVoting: false, cancellation);
                }

                return;
            }
            catch (PaxosStoreException e) when (e.Error is StoreError.Unavailable)
            {
                // The store has no leader yet. The scenario's time limit kills the host, and so ends the loop.
            }
        } while (await retries.WaitForNextTickAsync(cancellation));
    }

    private void Claim(Uri peerUrl, ApplicationNode node) =>
        _peers.AddOrUpdate(KeyOf(peerUrl.Host, peerUrl.Port), node, (_, owner) =>
            owner == node || owner.Host is { HasEnded: true }
                ? node
                : throw new InvalidOperationException(
                    $"The members of '{owner.Role}' and '{node.Role}' have the same peer URL, {peerUrl}. Give each "
                        + "node its own Name in Configure, such as node.Role.Name."
                )
        );

    private Task<Socket> DialAsync(NodeHost caller, string host, int port, CancellationToken cancellation)
    {
        // An address that no node has may be a host of production, so the kit never dials it.
        if (!_peers.TryGetValue(KeyOf(host, port), out var peer))
        {
            return Task.FromException<Socket>(new SocketException((int)SocketError.ConnectionRefused));
        }

        var destination = new Destination(peer, NodeHost.Hostname, peer.PeerPort, IsStore: true);
        return network.ConnectAsync(caller, destination, cancellation);
    }
}
