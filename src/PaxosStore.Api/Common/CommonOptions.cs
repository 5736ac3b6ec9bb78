using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using PaxosStore.Kv.Auth;

namespace PaxosStore.Api.Common;

/// <summary>The options that all APIs share.</summary>
public sealed class CommonOptions
{
    /// <summary>
    /// How long a stream that requires a leader stays open while there is no leader. The default of three election
    /// timeouts lets streams survive a leader change.
    /// </summary>
    public TimeSpan LeaderLossGrace { get; set; } = TimeSpan.FromSeconds(3);

    /// <summary>The bcrypt cost factor. Each increment doubles the work.</summary>
    public int BcryptCost { get; set; } = 10;

    /// <summary>
    /// <c>simple</c>, or <c>jwt</c> with its options: <c>jwt,sign-method=RS256,pub-key=FILE,priv-key=FILE,ttl=10m</c>.
    /// </summary>
    public string AuthToken { get; set; } = "simple";

    /// <summary>The idle time after which a simple token expires.</summary>
    public TimeSpan AuthTokenTtl { get; set; } = TimeSpan.FromSeconds(300);

    /// <summary>The duration from which a request is logged, or zero to log none.</summary>
    public TimeSpan SlowRequestTime { get; set; } = TimeSpan.FromMilliseconds(300);

    /// <summary>The APIs that this member has ports for.</summary>
    public IReadOnlyList<ClientApi> ServedApis { get; set; } = [ClientApi.Etcd];

    /// <summary>The member's name, which the member list has only once the member has served; or null.</summary>
    public string? MemberName { get; set; }

    /// <summary>The client URLs of etcd that this member takes after a migration.</summary>
    public IReadOnlyList<Uri> TakeOverUrls { get; set; } = [];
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
        services.TryAddSingleton<RefusalLog>();
        services.TryAddSingleton<RecentStatus>();
        services.TryAddSingleton<ConnectionLimit>();
        services.TryAddSingleton<ClientAccounts>();
        services.TryAddSingleton<RestoreMonitor>();
        services.AddHostedService(provider => provider.GetRequiredService<RestoreMonitor>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IStartupFilter, ClientAccounts.RequestFilter>());

        services.Replace(ServiceDescriptor.Singleton<IMemoryPoolFactory<byte>, BlockPool>());

        // Limit the transport's read-ahead, which is part of each connection's fixed charge.
        services.Configure<SocketTransportOptions>(sockets =>
            sockets.MaxReadBufferSize = ConnectionAccount.ReadAheadBytes
        );
        services.TryAddSingleton<CallerCertificates>();
        services.TryAddSingleton<SelfObserver>();
        services.TryAddSingleton<HealthMonitor>();
        services.TryAddSingleton<Passwords>();
        services.TryAddSingleton<TokenRenewer>();
        services.TryAddSingleton<StartupGate>();
        services.TryAddSingleton<AuditLog>();
        services.TryAddSingleton<RequestMonitor>();
        services.TryAddSingleton<GuardedStore>();
        services.TryAddSingleton<LeaderMonitor>();
        services.TryAddSingleton<StreamCancellation>();
        services.AddMetrics();
    }
}
