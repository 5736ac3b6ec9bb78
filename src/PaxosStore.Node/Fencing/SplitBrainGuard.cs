using System.Collections.Immutable;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Runtime;
using PaxosStore.Node.Storage;
using PaxosStore.Node.Tls;
using PaxosStore.Node.Transport;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Fencing;

/// <summary>
/// Applies the <see cref="SplitBrainRules"/> to a running member: it makes and answers the calls, fences the member,
/// and tells the proposer when it may run for leader. It is no actor, because the transport needs an answer at once.
/// </summary>
/// <param name="context">The member.</param>
/// <param name="directory">Its data directory.</param>
/// <param name="tls">Its certificates for the peer port, or null.</param>
/// <param name="log">Its log.</param>
/// <param name="fail">Stops the member with a reason.</param>
/// <param name="stopping">Ends the calls.</param>
internal sealed class SplitBrainGuard(
    MemberContext context,
    DataDirectory directory,
    PeerTls? tls,
    ILogger log,
    Action<string> fail,
    CancellationToken stopping
)
{
    private const int MaxCallers = 256;

    private static readonly TimeSpan CallInterval = TimeSpan.FromSeconds(1);

    // The time for which a fenced member tells its peers, and confirms the fence to the later generation.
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
        var old = await OldMembers.AskAsync(origin, tls, stopping).ConfigureAwait(false);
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
            if (context.Generation is not null)
            {
                Hear(heard, isTrusted: true);
                return SplitBrainRules.Introduce(GetFacts());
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
            var awaited = context.Facts.Value.AwaitedStandbys;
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

        directory.DeleteMarkerFiles(DataFileNames.WithoutStandby);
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
        var call = await GreetingCall.MakeAsync(url, greeting, tls, stopping).ConfigureAwait(false);
        lock (_gate)
        {
            _calling.Remove(url);
            _lastAnswers[url] = call.TrustedAnswer?.Generation;

            // A host without a valid certificate may speak for its own address, and only to say that it is fenced.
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
            context.Facts.Update(known => known with { Fenced = known.Fenced.Add(former) });
        }

        if (isTrusted && _fence is null && _rules.Judge(facts, heard) is { } fence)
        {
            // Without its routes the member can't vote, lead or confirm a read, even while the disk is slow.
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
            directory.WriteFence(reason);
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
        if (!awaited.SequenceEqual(context.Facts.Value.AwaitedStandbys))
        {
            context.Facts.Update(known => known with { AwaitedStandbys = awaited });
        }
    }

    /// <summary>
    /// The learner passes through older configurations while it replays the journal or follows a snapshot.
    /// </summary>
    private Configuration GetMembers() =>
        _members is null || context.Newest.Version > _members.Version ? context.Newest : _members;

    private SplitBrainFacts GetFacts()
    {
        var (identity, facts, view) = (directory.Identity, context.Facts.Value, context.View);
        var members = GetMembers();
        var peerUrl = MemberSettings.FormatUrl(context.Settings.AdvertisePeerUrl);
        return new SplitBrainFacts(identity.Generation, identity.Name, peerUrl, identity.Token)
        {
            IsVoter = members.IsVoter(context.Self),

            // Until it has read its journal, a member of a grown cluster would look as alone as its options say.
            IsAutoBootstrapped = identity.IsAutoBootstrapped && _members is not null,
            HasLeader = facts.Leader != 0,
            IsCold = !facts.HasHadLeader && !_isOverridden,
            Peers = [.. members.Members.Where(member => member.Id != context.Self).Select(Describe)],
            FormerMembers = view.Cluster.FormerMembers.RemoveRange(facts.Fenced),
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
                IsConnected = facts.GetPeer(member.Id).GetLink(member.Id.Value, context.Elapsed).State == LinkState.Up,
                LastAnswer = _lastAnswers.GetValueOrDefault(address),
            };
        }
    }

    private string Explain(SplitBrainFacts member, Fence fence)
    {
        var file = directory.PathOf(DataFileNames.Fenced);
        var other = $"cluster {fence.By.ClusterId:x} at {fence.PeerUrl}";
        var rejoin = $"move {directory.Path} away, and start the member with --join {fence.PeerUrl}";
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

    /// <summary>A member that no longer makes its calls would serve beside a later generation without a sign.</summary>
    private async Task ReportFailureAsync(Task work)
    {
        try
        {
            await work.ConfigureAwait(false);
        }
        catch (Exception e)
        {
            // The member ignores a failure that comes with its stop.
            fail(
                e is IOException or UnauthorizedAccessException
                    ? $"the data directory can't be written ({e.Message}): check the disk, then start the member again"
                    : $"its protection against split brain has failed; report this, and start the member again: {e}"
            );
        }
    }
}
