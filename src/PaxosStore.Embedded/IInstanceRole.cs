using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace PaxosStore.Embedded;

/// <summary>What an instance of the application is in its cluster: a member, or a client of the members.</summary>
internal interface IInstanceRole : IHealthCheck
{
    /// <summary>Completes when a majority has first answered.</summary>
    Task Ready { get; }

    /// <inheritdoc cref="EmbeddedMember.Failed"/>
    Task<string> Failed { get; }
}
