using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Network.Tls;
using PaxosStore.Node.Network.Transport;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Lifecycle.Fencing;

/// <summary>The answers of a store's members when a recovery or a restore is about to replace their cluster.</summary>
public sealed record OldMembers
{
    private readonly BackupOrigin _origin;
    private readonly GreetingCall[] _calls;

    private OldMembers(BackupOrigin origin, GreetingCall[] calls)
    {
        _origin = origin;
        _calls = calls;
    }

    /// <summary>Gets the members that have not answered, each with the reason.</summary>
    public IEnumerable<(FormerMember Member, string Reason)> Silent =>
        from member in _origin.Members
        join call in _calls on member.PeerUrl equals call.PeerUrl
        where call.Error is not null
        select (member, call.Error!);

    /// <summary>Gets the greetings of the members that have called meanwhile.</summary>
    internal IReadOnlyList<Greeting> Callers { get; init; } = [];

    internal IEnumerable<Greeting> TrustedAnswers =>
        _calls.Select(call => call.TrustedAnswer).OfType<Greeting>().Concat(Callers);

    private bool HasCertificate { get; init; } = true;

    /// <summary>Asks the members that a backup lists. It takes a few seconds if some don't answer.</summary>
    /// <param name="origin">The cluster that wrote the backup.</param>
    /// <param name="tls">The files for the peer port. Without any, a member that demands one counts as silent.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <exception cref="MemberStartupException">A certificate file is missing or invalid.</exception>
    public static async Task<OldMembers> AskAsync(BackupOrigin origin, TlsSettings tls, CancellationToken cancellation)
    {
        using var files = PeerTls.OpenFiles(tls, NullLogger.Instance, TimeProvider.System);
        var old = await AskAsync(origin, files, cancellation).ConfigureAwait(false);
        return old with { HasCertificate = files is not null };
    }

    /// <summary>Returns the clause that says why the replacement must not happen, or null.</summary>
    /// <param name="request">The replacement.</param>
    public string? FindObjection(RestoreRequest request)
    {
        // Use all answers here, even those without a valid certificate. Ignoring a true objection would replace a live
        // cluster, whereas a forged one only makes the operator repeat the command with --force.
        var answers = _calls.Select(call => call.Answer).OfType<Greeting>().Concat(Callers).DistinctBy(a => a.PeerUrl);

        // A standby whose certificate has expired sees the first site as lost. Its takeover would then serve beside
        // production, and fence it as soon as the operator renews that certificate.
        var rejections = _calls
            .Where(call => call.IsRejected && HasCertificate)
            .Select(call => $"{call.PeerUrl} refuses this member's certificate, so the old cluster may have a leader");
        return new SplitBrainRules().FindObjection(_origin.Generation, answers, request.SurvivorVotes)
            ?? rejections.FirstOrDefault()
            ?? FindBetterSurvivor(answers, request.SurvivorSlot);
    }

    internal static async Task<OldMembers> AskAsync(
        BackupOrigin origin,
        PeerTls? tls,
        CancellationToken cancellation,
        PeerDialer? dial = null
    )
    {
        var calls = origin.Members.Select(member =>
            GreetingCall.MakeAsync(member.PeerUrl, null, tls, cancellation, dial)
        );
        return new OldMembers(origin, await Task.WhenAll(calls).ConfigureAwait(false));
    }

    /// <summary>A recovery would fence a member that runs, and with it the only copy of the latest writes.</summary>
    private string? FindBetterSurvivor(IEnumerable<Greeting> answers, long? slot)
    {
        var best = answers
            .Where(answer => answer.Generation.ClusterId == _origin.Generation.ClusterId && answer.Fence is null)
            .Where(answer => answer.AppliedSlot > slot)
            .MaxBy(answer => answer.AppliedSlot);
        if (best is null)
        {
            return null;
        }

        var name = _origin.Members.FirstOrDefault(member => member.PeerUrl == best.PeerUrl)?.ToString() ?? best.PeerUrl;
        return $"{name} is the member to recover: it has applied slot {best.AppliedSlot}, and this one only {slot}";
    }
}
