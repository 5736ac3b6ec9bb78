using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using PaxosStore.Api;
using PaxosStore.Api.Etcd;
using PaxosStore.Diagnostics;
using PaxosStore.Kv;

namespace PaxosStore.Testing;

/// <summary>Composes the APIs as the server does, in front of an in-memory store.</summary>
internal static class TestApis
{
    /// <summary>Returns a builder with the etcd API, and without ports.</summary>
    public static WebApplicationBuilder CreateBuilder(
        CommonOptions common,
        EtcdApiOptions etcd,
        InMemoryKvStore store,
        ILoggerProvider log
    )
    {
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions());
        builder.Logging.AddProvider(log).SetMinimumLevel(LogLevel.Warning);
        builder
            .Services.AddSingleton<IKvStore>(store)
            .AddSingleton<IStoreAdmin>(store)
            .AddSingleton<IStatusSource>(store);
        builder.AddApiServer(common);
        builder.Services.AddEtcdApi(etcd);
        return builder;
    }
}
