using System.Collections.Immutable;
using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Consensus;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Facts;

namespace PaxosStore.Node.Runtime;

/// <summary>
/// Gives the services around the roles the settings, clock, routes and facts of a running member. It changes no
/// fact. The role actors and their rules don't get it.
/// </summary>
internal sealed class MemberContext(
    MemberSettings settings,
    MemberFacts facts,
    MemberClock clock,
    IMeterFactory? meters = null,
    ILogger? trace = null
)
{
    public MemberSettings Settings { get; } = settings;

    public MemberFacts Facts { get; } = facts;

    public MemberClock Clock => clock;

    public MemberMetrics Metrics { get; } = new(meters);

    public Routes Routes { get; } =
        new(
            facts,
            MemberSettings.FormatUrl(settings.AdvertisePeerUrl),
            new PaxosTrace(trace ?? NullLogger.Instance, settings, facts)
        )
        {
            Observer = settings.Observer,
        };

    /// <inheritdoc cref="AppliedState.View"/>
    public KvView View => Facts.Applied.View;

    public MemberIdentity Identity => Facts.Identity;

    public MemberId Self => Identity.Self;

    public ulong ClusterId => Identity.ClusterId;

    /// <inheritdoc cref="AppliedState.Configurations"/>
    public ImmutableArray<EffectiveConfiguration> ActiveConfigurations => Facts.Applied.Configurations;

    /// <inheritdoc cref="IRuleInputs.Newest"/>
    public Configuration Newest => Facts.Newest;

    /// <inheritdoc cref="MemberClock.Elapsed"/>
    public TimeSpan Elapsed => Clock.Elapsed;

    /// <summary>Ticks all roles at once, so that an idle member wakes only once per heartbeat interval.</summary>
    public IDisposable StartTicks() =>
        SharedTick.RunLightly(Clock.Time, () => Routes.TickRoles(Elapsed), Settings.HeartbeatInterval);

    /// <summary>Creates a timer for a periodic check. It runs on the <see cref="SharedTick"/>.</summary>
    public PeriodicTimer CreatePeriodicTimer(TimeSpan period) => new(period, Clock.Time);

    /// <summary>Returns what a backup of a view records about this cluster.</summary>
    public BackupOrigin? GetOrigin(KvView view) =>
        Facts.Generation is { } own ? Origins.Of(own, Newest.Members, view) : null;

    /// <summary>Returns whether an active configuration lists a member.</summary>
    public bool IsMember(MemberId member) => ActiveConfigurations.MemberIds().Contains(member);
}
