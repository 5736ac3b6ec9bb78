using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Options;
using PaxosStore.Kv.Auth;
using PaxosStore.Platform.Options;

namespace PaxosStore.Api;

/// <summary>The options that all APIs share. <c>reference.conf</c> describes them.</summary>
public sealed class CommonOptions(OptionValues values)
{
    /// <summary>Creates the default options.</summary>
    public CommonOptions()
        : this([]) { }

    /// <summary>
    /// How long a stream that requires a leader stays open while there is no leader. Three election timeouts let
    /// streams survive a leader change.
    /// </summary>
    public TimeSpan LeaderLossGrace { get; set; } = 3 * values.Get(OptionKeys.ElectionTimeout);

    /// <summary>The bcrypt cost factor.</summary>
    public int BcryptCost { get; set; } = values.Get<int>("bcrypt-cost");

    /// <summary><c>simple</c>, or <c>jwt</c> with its options.</summary>
    public string AuthToken { get; set; } = values.Parse("auth-token", CheckAuthToken);

    /// <summary>The idle time after which a simple token expires.</summary>
    public TimeSpan AuthTokenTtl { get; set; } = TimeSpan.FromSeconds(values.Get<int>("auth-token-ttl"));

    /// <summary>The duration from which a request is logged, or zero to log none.</summary>
    public TimeSpan SlowRequestTime { get; set; } = values.Get<TimeSpan>("warning-unary-request-duration");

    /// <summary>The APIs that this member has ports for.</summary>
    public IReadOnlyList<ClientApi> ServedApis { get; set; } = [ClientApi.Etcd];

    /// <summary>Whether the ZooKeeper API serves only clients that authenticate with SASL.</summary>
    public bool ZnodesNeedSasl { get; set; } = values.Get<bool>("zookeeper-require-sasl");

    /// <summary>The secret of the token for Consul's callers without one, or an empty string.</summary>
    public string DefaultToken { get; set; } = "";

    /// <summary>The client URLs of etcd that this member takes after a migration.</summary>
    public IReadOnlyList<Uri> TakeOverUrls { get; set; } = values.Get(OptionKeys.TakeOverUrls);

    /// <summary>Checks a value for <see cref="AuthToken"/> and the key files that it names.</summary>
    /// <exception cref="FormatException">The value is invalid.</exception>
    internal static string CheckAuthToken(string value)
    {
        JwtTokens.Parse(value, TimeProvider.System);
        return value;
    }
}

/// <summary>The services that every API needs.</summary>
internal static class CommonServices
{
    /// <summary>Registers the services.</summary>
    internal static void AddCommon(this IServiceCollection services, CommonOptions options)
    {
        services.AddSingleton(Options.Create(options));
        services.TryAddSingleton(TimeProvider.System);
        services.AddSharedPorts();
        services.TryAddSingleton<RefusalLog>();
        services.TryAddSingleton<RecentStatus>();
        services.TryAddSingleton<ConnectionLimit>();
        services.TryAddSingleton<ClientAccounts>();
        services.TryAddSingleton<RestoreMonitor>();
        services.AddHostedService(provider => provider.GetRequiredService<RestoreMonitor>());
        services.TryAddEnumerable(ServiceDescriptor.Singleton<IStartupFilter, RequestFilter>());

        services.Configure<SocketTransportOptions>(sockets =>
        {
            // Limit the bytes that a socket buffers before anybody reads them. The memory account assumes this limit
            // for each connection.
            sockets.MaxReadBufferSize = ConnectionAccount.ReadAheadBytes;

            // Take the system's limit. Beyond the default of 512, the kernel drops clients that connect together.
            sockets.Backlog = int.MaxValue;
        });
        services.TryAddSingleton<CallerCertificates>();
        services.TryAddSingleton<UserActivity>();
        services.TryAddSingleton<SignInMonitor>();
        services.TryAddSingleton<ApiReporter>();
        services.TryAddSingleton<HealthMonitor>();
        services.TryAddSingleton<Passwords>();
        services.TryAddSingleton<TokenRenewer>();
        services.TryAddSingleton<StartupGate>();
        services.TryAddSingleton<AuditLog>();
        services.TryAddSingleton<RequestMonitor>();
        services.TryAddSingleton<ZnodeGuard>();
        services.TryAddSingleton<Authenticator>();
        services.TryAddSingleton<OutageMonitor>();
        services.TryAddSingleton<StreamCancellation>();
        services.AddMetrics();
    }
}
