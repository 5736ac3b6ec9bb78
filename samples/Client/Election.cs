using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using PaxosStore.Client;
using PaxosStore.Extensions;

namespace ClientSample;

/// <summary>Two hosts run the same service. One works, and the other takes over when the first stops.</summary>
internal static class Election
{
    public static async Task RunAsync(string connectionString)
    {
        using var store = new PaxosStoreClient(connectionString);

        using var north = await StartHostAsync("north", connectionString);
        await WaitForAsync(store, "north is working");
        using var south = await StartHostAsync("south", connectionString);

        Console.WriteLine("north stops");
        await north.StopAsync();
        await WaitForAsync(store, "south is working");
        await south.StopAsync();
    }

    private static async Task<IHost> StartHostAsync(string name, string connectionString)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new() { ApplicationName = name });
        builder.Configuration["ConnectionStrings:PaxosStore"] = connectionString;

        builder.Services.AddPaxosStoreClient();
        builder.Services.AddHostedService<Scheduler>();

        var host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private static async Task WaitForAsync(IPaxosStoreClient store, string state)
    {
        await foreach (var leader in store.ObserveLeaderAsync("sample/elections/scheduler"))
        {
            if (leader?.Value == state)
            {
                Console.WriteLine(state);
                return;
            }
        }
    }
}
