using System.Net;
using System.Net.Sockets;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>
/// Replays <c>golden.txt</c>, which holds traffic recorded from a real ZooKeeper, and compares the bytes.
/// </summary>
public sealed class ZooKeeperGoldenTests : ZooKeeperTest
{
    [Fact]
    public Task The_store_sends_the_recorded_bytes() => ReplayAsync(Host.Port);

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task ZooKeeper_sends_the_recorded_bytes()
    {
        RealZooKeeper.Require();
        await using var real = await RealZooKeeper.StartAsync();
        await ReplayAsync(real.Port);
    }

    private static async Task ReplayAsync(int port)
    {
        var connections = (
            await File.ReadAllTextAsync(Path.Combine(AppContext.BaseDirectory, "ZooKeeper", "golden.txt"))
        ).Split("\ndial\n")[1..];
        Assert.NotEmpty(connections);
        foreach (var dialogue in connections)
        {
            using var client = new TcpClient { NoDelay = true };
            await client.ConnectAsync(IPAddress.Loopback, port);
            foreach (var exchange in dialogue.Split("\n\n"))
            {
                await client.GetStream().WriteAsync(Convert.FromHexString(Hex(exchange, '>')));
                var expected = Hex(exchange, '<');
                var bytes = new byte[expected.Length / 2];
                await client.GetStream().ReadExactlyAsync(bytes).AsTask().WaitAsync(TimeSpan.FromSeconds(30));
                var got = Convert.ToHexStringLower(bytes);
                Assert.True(
                    expected.Zip(got).All(digit => digit.First == '.' || digit.First == digit.Second),
                    $"{exchange}\nbut got {got}"
                );
            }
        }
    }

    private static string Hex(string exchange, char direction) =>
        string.Concat(
            exchange.Split('\n').Where(line => line.StartsWith(direction)).SelectMany(line => line[1..].Split(' '))
        );
}
