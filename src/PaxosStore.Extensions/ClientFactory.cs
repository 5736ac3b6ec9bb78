using System.Data.Common;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using PaxosStore.Client;

namespace PaxosStore.Extensions;

/// <summary>Creates a host's client from its configuration, without reflection.</summary>
/// <remarks><c>PaxosStore.Embedded</c> compiles this file too, for the instances that run no member.</remarks>
internal sealed class ClientFactory(IOptionsFactory<PaxosStoreClientOptions> factory, ILoggerFactory? loggers = null)
{
    internal static void ReadConfiguration(PaxosStoreClientOptions options, IServiceProvider services)
    {
        var configuration = services.GetService<IConfiguration>();
        if (configuration?.GetConnectionString("PaxosStore") is { } connectionString)
        {
            options.UseConnectionString(connectionString);
        }

        // The section has the same options as a connection string, and a list may be an array.
        var section = new DbConnectionStringBuilder();
        foreach (var option in configuration?.GetSection("PaxosStoreClient").GetChildren() ?? [])
        {
            section[option.Key] = string.IsNullOrEmpty(option.Value)
                ? string.Join(',', option.GetChildren().Select(item => item.Value))
                : option.Value;
        }

        if (section.Count > 0)
        {
            options.UseConnectionString(section.ConnectionString);
        }
    }

    /// <param name="complete">Adds defaults for what the configuration leaves open.</param>
    internal PaxosStoreClient Create(Action<PaxosStoreClientOptions>? complete = null)
    {
        var options = factory.Create(Options.DefaultName);
        complete?.Invoke(options);
        options.LoggerFactory ??= loggers;
        if (!string.IsNullOrEmpty(options.Password))
        {
            // Each sign-in reads the configuration again, so a new password needs no restart.
            options.PasswordProvider ??= _ => ValueTask.FromResult(factory.Create(Options.DefaultName).Password ?? "");
        }

        return new PaxosStoreClient(options);
    }
}
