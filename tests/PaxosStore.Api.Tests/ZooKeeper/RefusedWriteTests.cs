using PaxosStore.Kv;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Testing;
using static PaxosStore.Testing.ZkError;
using static PaxosStore.Testing.ZkRequest;

namespace PaxosStore.Api.Tests.ZooKeeper;

/// <summary>A client sends a configuration and then a marker, and the store refuses the configuration.</summary>
public sealed class RefusedWriteTests : ZooKeeperTest
{
    private static readonly string Large = new('x', 300_000);

    [Theory]
    [InlineData("size", ConnectionLoss)]
    [InlineData("quota", ConnectionLoss)]
    [InlineData("enforced quota", QuotaExceeded)]
    [InlineData("full store", ConnectionLoss)]
    [InlineData("full disks", ConnectionLoss)]
    public async Task The_writes_behind_a_refused_one_fail_and_pass_when_retried(string cause, ZkError error)
    {
        using var store = new InMemoryKvStore();
        await using var host = await ZooKeeperHost.StartAsync(store, options =>
            options.EnforceQuota = cause == "enforced quota"
        );
        using var client = await ZkClient.ConnectAsync(host.Port);
        await client.DoAsync(Create("/config", "old"), Create("/before"), Create("/busy"));
        await LimitAsync(store, cause);

        // The marker is in the configuration's batch, and the last writes are several batches behind it.
        var errors = await PipelineAsync(
            client,
            [
                Delete("/before"),
                SetData("/config", cause == "size" ? new string('x', 1_200_000) : Large),
                GetData("/config"),
                .. Enumerable.Repeat(Delete("/busy"), 2_500),
            ]
        );

        Assert.Equal([Ok, error, Ok, .. Enumerable.Repeat<ZkError?>(ConnectionLoss, 2_500)], errors);
        Assert.Equal([Ok], await PipelineAsync(client, Delete("/busy")));
    }

    /// <summary>As in ZooKeeper, only a lost connection tells a client that its write may have happened.</summary>
    [Fact]
    public async Task A_write_of_unknown_outcome_is_never_refused_and_closes_the_connection()
    {
        foreach (var code in Enum.GetValues<KvErrorCode>().Where(code => code != KvErrorCode.None))
        {
            Store.Fault = null;
            using var client = await ZkClient.ConnectAsync(Host.Port);
            Store.Fault = new KvException(code, KvOutcome.Unknown);

            var errors = await PipelineAsync(client, Create("/a"), Create("/b"));

            Assert.True(errors is [null, null], $"{code} gives {string.Join(", ", errors)}");
        }
    }

    [Fact]
    public async Task An_error_of_ZooKeeper_itself_stops_no_later_write()
    {
        var errors = await PipelineAsync(await ConnectAsync(), Create("/a"), Create("/a"), Create("/b"));

        Assert.Equal([Ok, NodeExists, Ok], errors);
    }

    [Fact]
    public async Task A_client_that_keeps_sending_loses_its_connection_but_not_its_session()
    {
        var client = await ConnectAsync();
        ZkRequest[] requests =
        [
            Create("/config", new string('x', 1_200_000)),
            .. Enumerable.Repeat(Create("/ready"), 18_000),
        ];

        var sending = client.SendAsync(requests);
        while (await client.ReplyAsync() is { } reply)
        {
            Assert.Equal(ConnectionLoss, reply.Error);
        }

        await sending.ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
        );
        Assert.Equal([NoNode], await PipelineAsync(await ConnectAsync(resume: client.Session), Exists("/ready")));
    }

    private static async Task LimitAsync(InMemoryKvStore store, string cause)
    {
        switch (cause)
        {
            case "quota" or "enforced quota":
                var quota = new PrefixQuota(KeySpace.Znodes, "/config", "", Footprint.InMemory(200_000));
                await store.ExecuteAsync(new QuotaSetCommand(quota), CancellationToken.None);
                break;
            case "full store":
                store.QuotaBytes = 1;
                break;
            case "full disks":
                store.BeforeCommand = command =>
                {
                    if (command.AddsData())
                    {
                        throw new KvException(KvErrorCode.NoSpace);
                    }
                };
                break;
        }
    }
}
