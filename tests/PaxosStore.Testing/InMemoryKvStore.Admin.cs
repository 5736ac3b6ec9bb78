using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Testing;

/// <summary>
/// Implements the administrative operations. Added members never start. The cluster has one running voter and allows
/// one non-voting member.
/// </summary>
public sealed partial class InMemoryKvStore
{
    private ulong _nextId = 0x100;

    /// <summary>Gets or sets the members that this member reports.</summary>
    public IReadOnlyList<MemberInfo> Members { get; set; } =
    [new MemberInfo(Self, "one", ["http://127.0.0.1:2380"], ["http://127.0.0.1:2379"], false)];

    /// <summary>Gets or sets the cluster's quota; 0 for none.</summary>
    public long QuotaBytes
    {
        get => View.Cluster.Settings.QuotaBytes;
        set
        {
            var settings = new PublishedSettings(FeatureLevel.Latest, FeatureLevel.Initial, value, default);
            Apply(new PublishSettingsCommand(Self, settings) { Caller = Caller.Member });
            Apply(new ConfigureCommand([Self]) { Caller = Caller.Member });
        }
    }

    /// <summary>Gets the number of defragmentations.</summary>
    public int Defragmentations { get; private set; }

    /// <summary>Gets or sets the changes that this store reports. It has no log to read them from.</summary>
    public IReadOnlyList<MemberChange> MemberChanges { get; set; } = [];

    /// <summary>If set, provides the backup instead of the member.</summary>
    public Func<IStoreBackup>? Backup { get; set; }

    /// <inheritdoc/>
    public async ValueTask<MemberInfo> AddMemberAsync(
        string peerUrl,
        bool nonVoting,
        CancellationToken cancellationToken,
        Author? author = null
    )
    {
        BeforeMemberAdd?.Invoke();
        await PassGateAsync(cancellationToken);
        lock (_gate)
        {
            RequireFree(peerUrl);
            if (Members.Any(m => m.IsNonVoting && !m.IsReplica))
            {
                throw new KvException(KvErrorCode.TooManyNonVoting);
            }

            var member = new MemberInfo(_nextId++, "", [peerUrl], [], true);
            Members = [.. Members, member];
            return member;
        }
    }

    /// <inheritdoc/>
    public async ValueTask<MemberInfo> AddReplicaAsync(
        string peerUrl,
        CancellationToken cancellationToken,
        Author? author = null,
        bool isStandby = false
    )
    {
        await PassGateAsync(cancellationToken);
        lock (_gate)
        {
            RequireFree(peerUrl);
            var member = new MemberInfo(_nextId++, "", [peerUrl], [], true) { IsReplica = true, IsStandby = isStandby };
            Members = [.. Members, member];
            return member;
        }
    }

    /// <inheritdoc/>
    public async ValueTask RemoveMemberAsync(ulong id, CancellationToken cancellationToken, Author? author = null)
    {
        await PassGateAsync(cancellationToken);
        lock (_gate)
        {
            if (!Find(id).IsNonVoting && Members.Count(m => !m.IsNonVoting && m.Name.Length > 0) < 2)
            {
                throw new KvException(KvErrorCode.UnhealthyCluster);
            }

            Members = [.. Members.Where(m => m.Id != id)];
        }
    }

    /// <inheritdoc/>
    public async ValueTask UpdateMemberAsync(
        ulong id,
        string peerUrl,
        CancellationToken cancellationToken,
        Author? author = null
    )
    {
        await PassGateAsync(cancellationToken);
        lock (_gate)
        {
            var member = Find(id);
            if (member.PeerUrls[0] != peerUrl)
            {
                RequireFree(peerUrl);
            }

            Members = [.. Members.Select(m => m.Id == id ? m with { PeerUrls = [peerUrl] } : m)];
        }
    }

    /// <inheritdoc/>
    public async ValueTask PromoteMemberAsync(ulong id, CancellationToken cancellationToken, Author? author = null)
    {
        await PassGateAsync(cancellationToken);
        lock (_gate)
        {
            var member = Find(id);
            if (!member.IsNonVoting)
            {
                throw new KvException(KvErrorCode.MemberAlreadyVoting);
            }

            if (member.Name.Length == 0)
            {
                throw new KvException(KvErrorCode.NonVotingNotReady);
            }

            Members =
            [
                .. Members.Select(m =>
                    m.Id == id ? new MemberInfo(id, m.Name, m.PeerUrls, m.ClientUrls, IsNonVoting: false) : m
                ),
            ];
        }
    }

    /// <inheritdoc/>
    public async ValueTask MoveLeaderAsync(ulong target, CancellationToken cancellationToken)
    {
        await PassGateAsync(cancellationToken);
        if (LeaderId != Self)
        {
            throw new KvException(KvErrorCode.NotLeader);
        }

        if (!Members.Any(m => m.Id == target && !m.IsNonVoting))
        {
            throw new KvException(KvErrorCode.BadLeaderTarget);
        }

        LeaderId = target;
    }

    /// <inheritdoc/>
    public async ValueTask DefragmentAsync(CancellationToken cancellationToken)
    {
        await PassGateAsync(cancellationToken);
        Defragmentations++;
    }

    /// <inheritdoc/>
    public IStoreBackup OpenBackup() => Backup?.Invoke() ?? new KvBackup(_machine.PinView());

    /// <summary>Opens a backup that names its cluster, as that of a member does.</summary>
    public IStoreBackup OpenBackup(BackupOrigin origin) => new KvBackup(_machine.PinView(), origin);

    /// <summary>Does nothing, because this store has no schedule.</summary>
    public void RequestBackup() { }

    private MemberInfo Find(ulong id) =>
        Members.FirstOrDefault(m => m.Id == id) ?? throw new KvException(KvErrorCode.MemberNotFound);

    private void RequireFree(string peerUrl)
    {
        var isValid =
            Uri.TryCreate(peerUrl, UriKind.Absolute, out var url)
            && url is { Scheme: "http" or "https", Port: > 0 }
            && peerUrl == $"{url.Scheme}://{url.Host}:{url.Port}";
        if (!isValid)
        {
            throw new KvException(KvErrorCode.InvalidPeerUrl);
        }

        if (Members.Any(m => m.PeerUrls.Contains(peerUrl)))
        {
            throw new KvException(KvErrorCode.PeerUrlExists);
        }
    }
}
