using Akka.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.Embedded;
using Shop;
using Shop.Application;

// Without arguments, this program starts a temporary store and three copies of itself.
if (args.Length == 0)
{
    await using var store = await TemporaryStore.StartAsync();
    await Launcher.RunAsync(_ => [$"--Store={store.Endpoint}"]);
    return;
}

var builder = Host.CreateApplicationBuilder(args);
var endpoints = builder.Configuration.GetValue("Store", "http://localhost:2379").Split(',');
builder.Logging.AddShopConsole();
builder.Services.AddAkka("shop", akka => akka.WithPaxosStore(endpoints).WithShop(builder.Configuration));
await builder.Build().RunAsync();
