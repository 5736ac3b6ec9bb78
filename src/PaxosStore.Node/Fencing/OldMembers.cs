using System.Diagnostics;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Tls;
using PaxosStore.Node.Transport;
using PaxosStore.Node.Wire;

namespace PaxosStore.Node.Fencing;

/// <summary>What the members of a store answer when a recovery or a restore is about to replace them.</summary>
public sealed class OldMembers
{
    // A healthy cluster that has just lost its leader has the next one within this time.
    private const int WaitInElections = 3;

    private readonly BackupOrigin _origin;
    private readonly GreetingCall[] _calls;

    private OldMembers(BackupOrigin origin, GreetingCall[] calls)
    {
        _origin = origin;
        _calls = calls;
    }

    /// <summary>Gets the clause that says who has a leader, or null if nobody who answered has one.</summary>
    public string? Objection =>
        new SplitBrainRules().FindLeader(_origin.Generation, Answers) is { } answer
            ? $"the old cluster {answer.Generation.ClusterId:x} still has a leader, as {answer.PeerUrl} reports"
            : null;

    internal IEnumerable<Greeting> TrustedAnswers => _calls.Select(call => call.TrustedAnswer).OfType<Greeting>();

    // An answer that forbids the replacement counts without a valid certificate, because the operator can override it.
    private IEnumerable<Greeting> Answers => _calls.Select(call => call.Answer).OfType<Greeting>();

    /// <summary>Asks the members that a backup lists. It takes a few seconds if some don't answer.</summary>
    /// <param name="origin">The cluster that wrote the backup.</param>
    /// <param name="settings">The certificates for the peer port, if any, and the election timeout.</param>
    /// <param name="cancellation">Ends the wait.</param>
    /// <exception cref="MemberStartupException">A certificate file is missing or invalid.</exception>
    public static async Task<OldMembers> AskAsync(
        BackupOrigin origin,
        MemberSettings settings,
        CancellationToken cancellation
    )
    {
        using var tls = PeerTls.OpenFiles(settings.PeerTls, NullLogger.Instance, TimeProvider.System);
        return await AskAsync(origin, settings, tls, cancellation).ConfigureAwait(false);
    }

    internal static async Task<OldMembers> AskAsync(
        BackupOrigin origin,
        MemberSettings settings,
        PeerTls? tls,
        CancellationToken cancellation
    )
    {
        var watch = Stopwatch.StartNew();
        while (true)
        {
            var calls = origin.Members.Select(CallAsync);
            var round = new OldMembers(origin, await Task.WhenAll(calls).ConfigureAwait(false));
            var mayBeElecting = round.Answers.Any(answer => SplitBrainRules.IsOldMember(origin.Generation, answer));
            var hasWaited = watch.Elapsed >= WaitInElections * settings.ElectionTimeout;
            if (round.Objection is not null || !mayBeElecting || hasWaited)
            {
                return round;
            }

            await Task.Delay(settings.ElectionTimeout / 4, cancellation).ConfigureAwait(false);
        }

        Task<GreetingCall> CallAsync(FormerMember member) =>
            GreetingCall.MakeAsync(member.PeerUrl, greeting: null, tls, cancellation);
    }
}
