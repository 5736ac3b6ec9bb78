using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Network.Tls;
using PaxosStore.Node.Network.Transport;
using PaxosStore.Node.Network.Wire;
using PaxosStore.Node.Runtime;
using PaxosStore.Platform.Options;

namespace PaxosStore.Node.Lifecycle.Fencing;

/// <summary>
/// Applies the <see cref="SplitBrainRules"/> to a running member: it makes and answers the calls, fences the member,
/// and tells the proposer when it may run for leader. It is no actor, because the transport needs an answer at once.
/// </summary>
/// <param name="context">The member.</param>
/// <param name="findings">Publishes what the calls have shown.</param>
/// <param name="directory">Its data directory.</param>
/// <param name="tls">Its certificates for the peer port, or null.</param>
/// <param name="log">Its log.</param>
/// <param name="fail">Stops the member with a reason.</param>
/// <param name="stopping">Ends the calls.</param>
/// <remarks>
/// A recovery or an offline restore creates a new cluster, a later generation of the same store. If the old members
/// kept serving, clients would see two diverging stores. So an old member that hears of the new cluster is fenced: it
/// stops, and a file in its directory keeps it from starting again.
/// </remarks>
internal sealed class SplitBrainGuard(
    MemberContext context,
    FactWriter<FencingFacts> findings,
    DataDirectory directory,
    PeerTls? tls,
    ILogger log,
    Action<string> fail,
    CancellationToken stopping
)
{
    private const int MaxCallers = 256;

    private static readonly TimeSpan CallInterval = TimeSpan.FromSeconds(1);

    // A fenced member keeps its peer port open for this long. It passes the news on to peers that the new cluster may
    // not reach, and confirms to the new cluster that it has stopped.
    private static readonly TimeSpan Farewell = 3 * CallInterval;

    private readonly SplitBrainRules _rules = new();
    private readonly Lock _gate = new();
    private readonly HashSet<string> _calling = [];
    private readonly Dictionary<string, Generation?> _lastAnswers = [];
    private Dictionary<string, Greeting>? _callers;
    private Configuration? _members;
    private bool _isOverridden;
    private Fence? _fence;

    /// <summary>Completes when the member may close its peer port. A fenced member first tells the others.</summary>
    public Task Finished { get; private set; } = Task.CompletedTask;

    /// <summary>Begins the calls. The proposer must not run before this.</summary>
    /// <param name="members">The newest configuration in the journal.</param>
    public void Start(Configuration members)
    {
        lock (_gate)
        {
            _members = members;
            CallAll();
        }

        _ = ReportFailureAsync(RunAsync());
    }

    /// <summary>
    /// Asks the members of a cluster that this one is about to replace, and listens to their calls. A firewall may let
    /// only those through, and the first of them after the replacement would fence its sender.
    /// </summary>
    public async Task<OldMembers> AskOldMembersAsync(BackupOrigin origin)
    {
        lock (_gate)
        {
            _callers = [];
        }

        var listening = Task.Delay(1.5 * CallInterval, stopping);
        var old = await OldMembers.AskAsync(origin, tls, stopping, context.Settings.DialPeer).ConfigureAwait(false);
        await listening.ConfigureAwait(false);
        lock (_gate)
        {
            return old with { Callers = [.. _callers.Values] };
        }
    }

    /// <summary>Hears a caller's greeting, and returns this member's. Both are null without a cluster.</summary>
    public Greeting? Answer(Greeting? heard)
    {
        lock (_gate)
        {
            if (context.Facts.Generation is not null)
            {
                Hear(heard, isTrusted: true);
                return SplitBrainRules.CreateGreeting(GetFacts());
            }

            if (heard is not null && _callers?.Count < MaxCallers)
            {
                _callers[heard.PeerUrl] = heard;
            }

            return null;
        }
    }

    private async Task RunAsync()
    {
        using var timer = context.CreatePeriodicTimer(CallInterval);
        IReadOnlyList<string> logged = [];
        while (await timer.WaitForNextTickAsync(stopping).ConfigureAwait(false))
        {
            var awaited = findings.Value.AwaitedStandbys;
            var isOverridden = awaited.Length > 0 && TakeOverride();
            lock (_gate)
            {
                _isOverridden |= isOverridden;
                CallAll();
            }

            if (!isOverridden && awaited.Length > 0 && !awaited.SequenceEqual(logged))
            {
                log.AwaitingStandby(string.Join(", ", awaited));
                logged = awaited;
            }
        }
    }

    /// <summary>Consumes the request of <c>paxosctl start-without-standby</c>, which waits for that.</summary>
    private bool TakeOverride()
    {
        if (!directory.Has(DataFileNames.WithoutStandby))
        {
            return false;
        }

        directory.Markers.Delete(DataFileNames.WithoutStandby);
        log.StartingWithoutStandby();
        return true;
    }

    private void CallAll()
    {
        var facts = GetFacts();
        foreach (var (url, greeting) in _rules.GetCalls(facts).Where(call => _calling.Add(call.PeerUrl)))
        {
            _ = ReportFailureAsync(Task.Run(() => CallAsync(url, greeting), stopping));
        }

        PublishAwaitedStandbys(facts);
    }

    private async Task CallAsync(string url, Greeting greeting)
    {
        var call = await GreetingCall
            .MakeAsync(url, greeting, tls, stopping, context.Settings.DialPeer)
            .ConfigureAwait(false);
        if (call.IsDamaged)
        {
            context.Routes.Links?.OnFrameDamaged(url);
        }

        lock (_gate)
        {
            _calling.Remove(url);
            _lastAnswers[url] = call.TrustedAnswer?.Generation;

            // An old member's certificate has often been revoked or has expired, but it must still be able to confirm
            // that it is fenced. So an untrusted answer counts only for the address that was called, and Hear never
            // lets it fence this member.
            Hear(call.IsTrusted || call.Answer?.PeerUrl == url ? call.Answer : null, call.IsTrusted);
            PublishAwaitedStandbys(GetFacts());
        }
    }

    private void Hear(Greeting? heard, bool isTrusted)
    {
        if (heard is null)
        {
            return;
        }

        var facts = GetFacts();
        if (_rules.FindFenced(facts, heard) is { } former)
        {
            log.FormerMemberFenced(former.Name, former.PeerUrl);
            findings.Publish(findings.Value with { Fenced = findings.Value.Fenced.Add(former) });
        }

        if (isTrusted && _fence is null && _rules.Judge(facts, heard) is { } fence)
        {
            // Close the routes first, so that the member stops voting, leading and confirming reads at once. Writing
            // the fence file may take long on a slow disk, and the member must not serve meanwhile.
            _fence = fence;
            context.Routes.Close();
            Finished = Task.Run(() => FenceAsync(fence, Explain(facts, fence)), CancellationToken.None);
            CallAll();
        }
    }

    private async Task FenceAsync(Fence fence, string reason)
    {
        try
        {
            directory.Markers.WriteFence(reason);
            lock (_gate)
            {
                _fence = fence with { IsDurable = true };
            }

            fail(reason);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or ObjectDisposedException)
        {
            fail(
                $"the file '{DataFileNames.Fenced}' can't be written ({e.Message}), so check the disk, and keep the "
                    + $"member stopped: {reason}"
            );
        }

        await Task.Delay(Farewell, CancellationToken.None).ConfigureAwait(false);
    }

    private void PublishAwaitedStandbys(SplitBrainFacts facts)
    {
        ImmutableArray<string> awaited = [.. _rules.GetAwaitedStandbys(facts).Select(standby => standby.Name)];
        if (!awaited.SequenceEqual(findings.Value.AwaitedStandbys))
        {
            findings.Publish(findings.Value with { AwaitedStandbys = awaited });
        }
    }

    /// <summary>
    /// Returns the newest known configuration. The applied one may be older than the journal's while the learner
    /// replays the log or catches up from a snapshot.
    /// </summary>
    private Configuration GetMembers() =>
        _members is null || context.Newest.Version > _members.Version ? context.Newest : _members;

    private SplitBrainFacts GetFacts()
    {
        var (identity, leadership, view) = (directory.Identity, context.Facts.Leadership, context.View);
        var members = GetMembers();
        var peerUrl = MemberSettings.FormatUrl(context.Settings.AdvertisePeerUrl);
        return new SplitBrainFacts(identity.Generation, identity.Name, peerUrl, identity.Token)
        {
            IsVoter = members.IsVoter(context.Self),

            // A member that bootstrapped automatically and has no other voters is fenced if another cluster with a
            // leader lists it as a voter. Before Start, the member list comes from the options, so a member whose
            // cluster has grown since would look alone, and could be fenced by mistake.
            IsBootstrappedByFlags = identity.IsBootstrappedByFlags && _members is not null,
            HasLeader = leadership.Leader is not null,
            AppliedSlot = view.AppliedSlot,
            IsCold = !leadership.HasHadLeader && !_isOverridden,
            Peers = [.. members.Members.Where(member => member.Id != context.Self).Select(Describe)],
            FormerMembers = view.Cluster.FormerMembers.RemoveRange(findings.Value.Fenced),
            Fence = _fence,
        };

        KnownPeer Describe(Member member)
        {
            var published = view.Members.GetValueOrDefault(member.Id.Value);
            var address = context.Routes.AddressOf(member);
            return new KnownPeer(published?.Name ?? $"{member.Id}", address, member.Kind)
            {
                HasStarted = member.Directory is not null,
                HasRunThere = published?.PeerUrl == address,
                IsConnected =
                    context.Facts.GetPeer(member.Id).GetLink(member.Id.Value, context.Elapsed).State == LinkState.Up,
                LastAnswer = _lastAnswers.GetValueOrDefault(address),
            };
        }
    }

    private string Explain(SplitBrainFacts member, Fence fence)
    {
        var file = directory.PathOf(DataFileNames.Fenced);
        var other = $"cluster {fence.By.ClusterId:x} at {fence.PeerUrl}";
        var join = context.Settings.Names.Of("join");
        var rejoin = $"move {directory.Path} away, and start the member with {join} {fence.PeerUrl}";
        var kind = GetMembers().Find(context.Self)?.Kind switch
        {
            MemberKind.Standby => "--standby ",
            MemberKind.ReadReplica => "--replica ",
            _ => "",
        };
        return fence.By.IsLaterThan(member.Generation)
            ? $"'{member.Name}' is fenced, and keeps its data: {other} is a later generation of this store, and has "
                + $"replaced cluster {member.Generation.ClusterId:x} by a recovery or a restore. To rejoin, run "
                + $"'paxosctl member add {kind}{member.PeerUrl}' in that cluster unless it lists this address, "
                + $"{rejoin}. To take the replacement back instead, see 'A fenced member' in docs/operate/recovery.md"
            : $"'{member.Name}' is fenced, and keeps its data: it has bootstrapped cluster "
                + $"{member.Generation.ClusterId:x}, but {other} has a voter with the same name and address. To return "
                + $"to that cluster, {rejoin}. If that cluster is obsolete, stop its members or remove this one from "
                + $"it, then delete {file}";
    }

    /// <summary>
    /// Stops the member if its calls fail unexpectedly, because it could no longer notice a split brain.
    /// </summary>
    private async Task ReportFailureAsync(Task work)
    {
        try
        {
            await work.ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // A normal shutdown also ends here, through the cancellation. "fail" does nothing in that case.
            fail(
                e is IOException or UnauthorizedAccessException
                    ? $"the data directory can't be written ({e.Message}): check the disk, then start the member again"
                    : $"its protection against split brain has failed; report this, and start the member again: {e}"
            );
        }
    }
}
