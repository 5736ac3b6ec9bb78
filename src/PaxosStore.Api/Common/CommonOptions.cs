using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;

namespace PaxosStore.Api.Common;

/// <summary>Options of all APIs of a node.</summary>
public sealed class CommonOptions
{
    /// <summary>
    /// How long streams that require a leader survive without one: three election time-outs, so that they outlive a
    /// change of the leader.
    /// </summary>
    public TimeSpan LeaderLossGrace { get; set; } = TimeSpan.FromSeconds(3);

    /// <summary>Cost of hashing a password with bcrypt. Each step up doubles the work.</summary>
    public int BcryptCost { get; set; } = 10;

    /// <summary>
    /// <c>simple</c>, or <c>jwt</c> with its options: <c>jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m</c>.
    /// </summary>
    public string AuthToken { get; set; } = "simple";

    /// <summary>How long a simple token lasts unused.</summary>
    public TimeSpan AuthTokenTtl { get; set; } = TimeSpan.FromSeconds(300);

    /// <summary>The memory in bytes that all connections share until they sign in.</summary>
    public long MaxUnauthenticatedBytes { get; set; } = 64 << 20;
}

/// <summary>The services that every API needs.</summary>
internal static class CommonServices
{
    /// <summary>Registers the services. Each API calls this; only the first call has an effect.</summary>
    internal static void AddCommon(this IServiceCollection services)
    {
        services.AddOptions<CommonOptions>();
        services.TryAddSingleton(TimeProvider.System);
        services.AddSharedPorts();
        services.TryAddSingleton<RecentStatus>();
        services.TryAddSingleton<UnauthenticatedBudget>();
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IStartupFilter, UnauthenticatedBudget.RequestFilter>());

        // The budget does not see the bytes that the transport reads ahead.
        services.Configure<SocketTransportOptions>(sockets => sockets.MaxReadBufferSize = 64 << 10);
        services.TryAddSingleton<Passwords>();
        services.TryAddSingleton<TokenTouches>();
        services.TryAddSingleton<GuardedStore>();
        services.TryAddSingleton<LeaderMonitor>();
        services.TryAddSingleton<StreamEnds>();
        services.AddMetrics();
    }
}
