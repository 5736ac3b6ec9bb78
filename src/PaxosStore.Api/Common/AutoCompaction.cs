using System.Globalization;
using Microsoft.Extensions.DependencyInjection;

namespace PaxosStore.Api.Common;

/// <summary>How much history automatic compaction keeps.</summary>
public abstract record AutoCompaction
{
    private const int LongestHours = 10 * 365 * 24;

    private AutoCompaction()
    {
    }

    /// <summary>Keeps all history until a client compacts it.</summary>
    public sealed record Off : AutoCompaction;

    /// <summary>Keeps everything younger than <paramref name="Retention"/>.</summary>
    public sealed record Periodic(TimeSpan Retention) : AutoCompaction;

    /// <summary>Keeps the newest <paramref name="Retention"/> revisions.</summary>
    public sealed record Revision(long Retention) : AutoCompaction;

    /// <summary>Reads the two options. A bare number counts hours or revisions, depending on the mode; 0 is off.</summary>
    /// <param name="mode"><c>periodic</c> or <c>revision</c>.</param>
    /// <param name="retention">Such as <c>8</c>, <c>30m</c>, <c>1h30m</c> or, for revisions, <c>1000</c>.</param>
    /// <exception cref="FormatException">An option is not usable; the message says what is expected.</exception>
    public static AutoCompaction Parse(string mode, string retention)
    {
        if (mode is not ("periodic" or "revision")) throw new FormatException($"the mode is 'periodic' or 'revision', not '{mode}'");
        if (long.TryParse(retention, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
        {
            if (number == 0) return new Off();
            if (mode == "revision") return new Revision(number);
            if (number <= LongestHours) return new Periodic(TimeSpan.FromHours(number));
        }
        else if (mode == "periodic" && Durations.Parse(retention) is { TotalSeconds: 0 or >= 1, TotalHours: <= LongestHours } duration)
        {
            return duration == TimeSpan.Zero ? new Off() : new Periodic(duration);
        }

        throw new FormatException(mode == "periodic"
            ? $"'{retention}' is not usable; expected hours such as 8, or a duration such as 30m or 1h30m, of 1s to {LongestHours}h"
            : $"'{retention}' is not usable; expected a number of revisions such as 1000");
    }

    /// <summary>Registers the service that compacts by this setting.</summary>
    public void AddTo(IServiceCollection services)
    {
        if (Rule() is { } rule) services.AddHostedService(provider => ActivatorUtilities.CreateInstance<AutoCompactor>(provider, rule));
    }

    /// <summary>Returns the rule for this setting; null for <see cref="Off"/>.</summary>
    internal CompactionRule? Rule() => this switch
    {
        Periodic periodic => new PeriodicRule(periodic.Retention),
        Revision revision => new RevisionRule(revision.Retention),
        _ => null,
    };
}
