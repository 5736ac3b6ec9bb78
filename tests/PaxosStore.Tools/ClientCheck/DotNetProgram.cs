using System.Net.Sockets;
using PaxosStore.Client;
using PaxosStore.Testing.ClientCheck;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.ClientCheck;

/// <summary>A program that uses our .NET client, and prints the lines of <see cref="ClientLog"/>.</summary>
internal sealed class DotNetProgram(int number)
{
    private const string Key = "/app/dotnet";

    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    private volatile bool _isReady;

    public static PaxosStoreClientOptions CreateOptions(string certificate) =>
        new()
        {
            Endpoints = [.. Lab.Members.Select(member => $"https://{member.Address}:2379")],
            CaFile = "ca.crt",
            CertificateFile = $"{certificate}.crt",
            KeyFile = $"{certificate}.key",
        };

    /// <summary>Runs one program for each member, until one of them crashes.</summary>
    public static Task RunAllAsync() =>
        Task.WhenAny(Lab.Members.Select((_, index) => new DotNetProgram(index).RunAsync())).Unwrap();

    private async Task RunAsync()
    {
        var options = CreateOptions("nameless");
        options.User = "app";
        options.Password = "secret";
        options.ConfigureHandler = StartOnOwnMember;
        using var client = new PaxosStoreClient(options);
        await Poll.RetryAsync(() => client.GetAsync(Key), e => e is PaxosStoreException);
        await using var held = await client.LockAsync($"{Key}-lock{number}");
        held.Lost.Register(() => Report("lost", held.Lease.Failure?.Message));
        _ = WatchAsync(client);
        while (true)
        {
            await CallAsync("write", async () => (await client.PutAsync(Key, "x")).Revision);
            await Task.Delay(Pause);
            await CallAsync("read", async () => (await client.GetAsync(Key))?.ModRevision ?? 0);
        }
    }

    // The order of the endpoints would not do: after one slow reply during the start, the client moves on.
    private void StartOnOwnMember(SocketsHttpHandler handler)
    {
        var connect = handler.ConnectCallback!;
        handler.ConnectCallback = (context, cancellation) =>
            _isReady || context.DnsEndPoint.Host == Lab.Members[number].Address
                ? connect(context, cancellation)
                : throw new SocketException((int)SocketError.ConnectionRefused);
    }

    private async Task WatchAsync(PaxosStoreClient client)
    {
        try
        {
            await foreach (var change in client.WatchAsync(Key))
            {
                Report("saw", change.Entry.ModRevision);
                if (!_isReady)
                {
                    _isReady = true;
                    Report("ready");
                }
            }
        }
        catch (Exception e)
        {
            Report("ended", e.Message);
        }
    }

    private async Task CallAsync(string kind, Func<Task<long>> call)
    {
        Report(kind);
        try
        {
            Report("done", await call());
        }
        catch (PaxosStoreException e)
        {
            Report("failed", e.Message);
        }
    }

    private void Report(string kind, object? detail = null) =>
        Console.WriteLine($"@ {ClientLog.Now} {number} {kind} {detail}");
}
