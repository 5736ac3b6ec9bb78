using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;
using PaxosStore.Client;
using PaxosStore.Extensions;

namespace ClientSample;

/// <summary>A host's options follow the keys below a prefix.</summary>
internal static class LiveConfiguration
{
    public static async Task RunAsync(string connectionString)
    {
        using var store = new PaxosStoreClient(connectionString);
        await SetMailServerAsync(store, "old.example", "25");

        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Configuration["ConnectionStrings:PaxosStore"] = connectionString;

        builder.Services.AddPaxosStoreClient();
        builder.AddPaxosStoreConfiguration("sample/settings/");
        builder.Services.Configure<MailOptions>(builder.Configuration.GetSection("Mail"));

        using var host = builder.Build();
        await host.StartAsync();
        var mail = host.Services.GetRequiredService<IOptionsMonitor<MailOptions>>();
        Console.WriteLine($"Mail goes to {mail.CurrentValue}");

        var changed = new TaskCompletionSource<MailOptions>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var subscription = mail.OnChange(options => changed.TrySetResult(options));
        await SetMailServerAsync(store, "new.example", "587");
        Console.WriteLine($"Mail now goes to {await changed.Task}");
        await host.StopAsync();
    }

    // The keys of one transaction change together, so no reader sees the new host with the old port.
    private static Task<TransactionResult> SetMailServerAsync(PaxosStoreClient store, string host, string port) =>
        store.CommitAsync(
            Transaction.Of(
                Operation.Put("sample/settings/Mail/Host", host),
                Operation.Put("sample/settings/Mail/Port", port)
            )
        );

    private sealed class MailOptions
    {
        public string Host { get; set; } = "";

        public int Port { get; set; }

        public override string ToString() => $"{Host}:{Port}";
    }
}
