using System.Diagnostics.Metrics;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Client;
using PaxosStore.Extensions;
using PaxosStore.Formats.S3;
using PaxosStore.Node;

namespace PaxosStore.Embedded;

/// <summary>Registers an embedded member.</summary>
public static class EmbeddedServiceCollectionExtensions
{
    // Akka.NET's template selects the first, and ASP.NET Core's documentation the second. Aspire's runs every check for
    // readiness. Their tags for liveness must stay out: restarts would only delay the return of a lost majority.
    private static readonly string[] ReadinessTags = ["readiness", "ready"];

    /// <summary>
    /// Runs a member inside the host, or a client of <see cref="EmbeddedOptions.Members"/> if this instance is none of
    /// them. Registers <see cref="EmbeddedMember"/>, a <see cref="PaxosStoreClient"/>, also as
    /// <see cref="IPaxosStoreClient"/>, and the health check <c>paxosstore.ready</c>.
    /// </summary>
    /// <param name="services">The host's services.</param>
    /// <param name="configure">Overrides the options from the configuration section <c>PaxosStore</c>.</param>
    public static IServiceCollection AddPaxosStore(
        this IServiceCollection services,
        Action<EmbeddedOptions>? configure = null
    )
    {
        if (!services.Any(service => service.ServiceType == typeof(EmbeddedMember)))
        {
            // Reject unknown keys: a misspelled "Members" would silently start a separate store on every member.
            services
                .AddOptions<EmbeddedOptions>()
                .BindConfiguration("PaxosStore", binder => binder.ErrorOnUnknownConfiguration = true)
                .Validate<IConfiguration>(
                    // The binder reads the 8 that means hours to etcd as eight days.
                    (_, configuration) =>
                        !int.TryParse(configuration["PaxosStore:CompactionRetention"], out var days) || days == 0,
                    "CompactionRetention is a number without a unit. Set it to a duration such as 08:00:00."
                );
            services.AddOptions<PaxosStoreClientOptions>().Configure<IServiceProvider>(ClientFactory.ReadConfiguration);
            services.AddSingleton<ClientFactory>();
            services.AddSingleton<RemoteMembers>();
            services.AddSingleton(CreateInstance);
            services.AddSingleton(provider =>
                provider.GetRequiredService<EmbeddedMember>().Local is { } member
                    ? LocalMember.CreateClient([member], provider.GetRequiredService<ILoggerFactory>())
                    : provider.GetRequiredService<RemoteMembers>().Client
            );
            services.AddSingleton<IPaxosStoreClient>(provider => provider.GetRequiredService<PaxosStoreClient>());
            services.AddHostedService<MemberService>();
            services
                .AddHealthChecks()
                .Add(
                    new HealthCheckRegistration(
                        "paxosstore.ready",
                        provider => provider.GetRequiredService<EmbeddedMember>().Role,
                        failureStatus: null,
                        ReadinessTags
                    )
                );
        }

        return configure is null ? services : services.Configure(configure);
    }

    private static EmbeddedMember CreateInstance(IServiceProvider provider)
    {
        var options = provider.GetRequiredService<IOptions<EmbeddedOptions>>().Value;
        var stopping = provider.GetService<IHostApplicationLifetime>()?.ApplicationStopping ?? default;
        IInstanceRole role = new InstancePlan(options).IsClient
            ? provider.GetRequiredService<RemoteMembers>()
            : new LocalMember(
                options,
                provider.GetRequiredService<ILoggerFactory>(),
                provider.GetService<IMeterFactory>(),
                provider.GetService<JournalDatabaseFactory>(),
                provider.GetService<BackupBucketFactory>(),
                stopping
            );
        return new EmbeddedMember(role, stopping);
    }
}
