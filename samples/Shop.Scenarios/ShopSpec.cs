using System.Globalization;
using Akka.Actor;
using Akka.Hosting;
using Microsoft.Extensions.Hosting;
using PaxosStore.Client;
using PaxosStore.TestKit;
using Shop.Application;
using Xunit.Abstractions;

namespace Shop.Scenarios;

/// <summary>Runs a node of the shop for each role, with the settings of production.</summary>
public abstract class ShopSpec(ITestOutputHelper output) : ApplicationSpec(output.WriteLine)
{
    protected override void Configure(HostApplicationBuilder builder, ApplicationNode node) =>
        builder.Services.AddAkka("shop", akka => akka.WithShop(builder.Configuration));

    /// <summary>Waits until one of these nodes writes to the ledger, and returns its fencing token.</summary>
    protected async Task<long> AwaitBillingAsync(params RoleName[] nodes)
    {
        var entry = Array.Empty<string>();
        await AwaitConditionAsync($"{string.Join(" or ", nodes)} bills", async () =>
        {
            entry = (await Store.GetStringAsync("shop/billing"))?.Split(' ');
            return entry is [_, var address] && nodes.Contains(RoleOf(Address.Parse(address)));
        });
        return long.Parse(entry![0], CultureInfo.InvariantCulture);
    }
}
