using Akka.Hosting;
using Microsoft.Extensions.Hosting;
using PaxosStore.AkkaNet;
using PaxosStore.Embedded;
using Shop;
using Shop.Application;

// Without arguments, this program starts three copies of itself. Each is an Akka node and a member of the store.
if (args.Length == 0)
{
    var data = Directory.CreateTempSubdirectory("shop-");
    string[] members =
    [
        .. Launcher.Names.Select(name => $"--PaxosStore:Members:{name}=http://127.0.0.1:{Launcher.FindPort()}"),
    ];
    await Launcher.RunAsync(name =>
        [$"--PaxosStore:Name={name}", $"--PaxosStore:DataDirectory={Path.Combine(data.FullName, name)}", .. members]
    );
    data.Delete(recursive: true);
    return;
}

var builder = Host.CreateApplicationBuilder(args);
builder.Logging.AddShopConsole();
builder.Services.AddPaxosStore();
builder.Services.AddAkka("shop", akka => akka.WithPaxosStore().WithShop(builder.Configuration));
await builder.Build().RunAsync();
