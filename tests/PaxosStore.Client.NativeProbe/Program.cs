using System.Text.Json.Serialization;
using Medallion.Threading;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Client;
using PaxosStore.Extensions;

using var configuration = new ConfigurationManager { ["PaxosStoreClient:Endpoints:0"] = args[0] };
await using var services = new ServiceCollection()
    .AddSingleton<IConfiguration>(configuration)
    .AddPaxosStoreClient()
    .AddPaxosStoreLocks()
    .BuildServiceProvider();

var store = services.GetRequiredService<IPaxosStoreClient>();
await using var held = await services.GetRequiredService<IDistributedLockProvider>().AcquireLockAsync("probe");
await store.PutJsonAsync("probe/Order", new Order(7), ProbeJson.Default.Order);
configuration.AddPaxosStore(store, "probe/");
var order = await store.GetJsonAsync("probe/Order", ProbeJson.Default.Order);
Console.WriteLine($"{order} {configuration["Order"]}");

internal sealed record Order(int Id);

[JsonSerializable(typeof(Order))]
internal sealed partial class ProbeJson : JsonSerializerContext;
