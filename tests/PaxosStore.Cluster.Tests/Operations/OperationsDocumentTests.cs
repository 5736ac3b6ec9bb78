using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>Runs the procedures in docs/operations.md and verifies their results.</summary>
[Collection(ProcessCollection.Name)]
[Trait("Suite", "Long")]
public class OperationsDocumentTests
{
    private const int Keys = 200;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    [SkippableFact]
    public async Task Every_procedure_works_as_it_is_written()
    {
        Skip.IfNot(
            Target.UnderTest.IsEtcd || Programs.Found(File.Exists(Target.ControlProgram()), Target.ControlProgram()),
            "paxosctl is not built"
        );
        await using var runner = DocumentRunner.Open("operations.md");
        await runner.RunAsync(async () =>
        {
            var left = runner.Procedures.ToHashSet();
            async Task FollowAsync(string procedure)
            {
                await runner.RunAsync(procedure);
                left.Remove(procedure);
            }

            left.Remove("environment");
            runner.Configure();
            await runner.ShellAsync("for n in n1 n2 n3; do systemctl start paxosstore@$n; done");
            await WaitServingAsync(runner.Client("10.0.0.1"));
            await WriteAsync(runner.Client("10.0.0.1"), "first");

            await MembersAsync(runner, FollowAsync, left);
            await FollowAsync("rolling");
            await FollowAsync("nospace");
            await UsersAsync(runner, FollowAsync, left);

            await WriteAsync(runner.Client("10.0.0.2"), "second");
            var saved = await runner.Client("10.0.0.2").ReadRevisionAsync(Timeout);
            await FollowAsync("backup");
            await WriteAsync(runner.Client("10.0.0.3"), "third");
            await FollowAsync("restore");
            foreach (var i in (int[])[2, 3])
            {
                await runner.RunAsync("restore", "r1", $"r{i}", "10.0.0.11", $"10.0.0.1{i}");
            }

            for (var i = 1; i <= 3; i++)
            {
                await AssertRestoredAsync(runner.Client($"10.0.0.1{i}"), saved);
            }

            await AssertVotersAsync(runner.Client("10.0.0.12"), "r1", "r2", "r3");

            await WaitUntilCaughtUpAsync(
                runner.Client("10.0.0.3"),
                await runner.Client("10.0.0.1").ReadRevisionAsync(Timeout)
            );
            runner.DestroyNode("n1");
            runner.DestroyNode("n2");
            await FollowAsync("lost-majority");
            await AssertVotersAsync(runner.Client("10.0.0.3"), "n3");
            await AssertHasKeysAsync(runner.Client("10.0.0.3"), "first", "second", "third");
            Assert.True(left.Count == 0, $"these procedures of the page are not tested: {string.Join(", ", left)}");
        });
    }

    private static async Task WaitServingAsync(NodeClient client)
    {
        var end = NodeClient.Within(Timeout);
        while (true)
        {
            try
            {
                await client.ReadRevisionAsync(TimeSpan.FromSeconds(2));
                return;
            }
            catch (RpcException) when (NodeClient.Within(TimeSpan.Zero) < end)
            {
                await Task.Delay(50);
            }
        }
    }

    /// <summary>Runs the membership procedures. etcd's members can neither replace nor add themselves.</summary>
    private static async Task MembersAsync(DocumentRunner runner, Func<string, Task> followAsync, HashSet<string> left)
    {
        left.ExceptWith(["replace", "add", "remove"]);
        if (Target.UnderTest.IsEtcd)
        {
            return;
        }

        runner.DestroyNode("n3");
        await WaitServingAsync(runner.Client("10.0.0.1"));
        await followAsync("replace");
        await AssertVotersAsync(runner.Client("10.0.0.3"), "n1", "n2", "n3");
        await AssertHasKeysAsync(runner.Client("10.0.0.3"), "first");
        await followAsync("add");
        await AssertVotersAsync(runner.Client("10.0.0.4"), "n1", "n2", "n3", "n4");
        await AssertHasKeysAsync(runner.Client("10.0.0.4"), "first");
        await followAsync("remove");
        await AssertVotersAsync(runner.Client("10.0.0.1"), "n1", "n2", "n3");
    }

    /// <summary>
    /// Runs the authentication procedures. They run only on PaxosStore, because etcd cannot disable authentication
    /// without the root password.
    /// </summary>
    private static async Task UsersAsync(DocumentRunner runner, Func<string, Task> followAsync, HashSet<string> left)
    {
        left.ExceptWith(["auth", "auth-off"]);
        if (Target.UnderTest.IsEtcd)
        {
            return;
        }

        await followAsync("auth");
        await AssertAuthRequiredAsync(runner.Client("10.0.0.3"));
        await followAsync("auth-off");
        await AssertAuthRequiredAsync(runner.Client("10.0.0.1"));
        await runner.ShellAsync("paxosctl --endpoints 10.0.0.3:2379 --user root:third-secret auth disable");
        await WaitServingAsync(runner.Client("10.0.0.1"));
    }

    private static async Task AssertAuthRequiredAsync(NodeClient client)
    {
        var refused = await Assert.ThrowsAsync<RpcException>(() => client.ReadRevisionAsync(Timeout));
        Assert.Equal("etcdserver: user name is empty", refused.Status.Detail);
    }

    private static async Task WriteAsync(NodeClient client, string prefix)
    {
        for (var i = 0; i < Keys; i++)
        {
            var request = new PutRequest
            {
                Key = ByteString.CopyFromUtf8($"{prefix}/{i}"),
                Value = ByteString.CopyFromUtf8($"{prefix} {i}"),
            };
            await client.Kv.PutAsync(request, deadline: NodeClient.Within(Timeout));
        }
    }

    private static async Task AssertHasKeysAsync(NodeClient client, params string[] prefixes)
    {
        await WaitServingAsync(client);
        foreach (var prefix in prefixes)
        {
            var request = new RangeRequest
            {
                Key = ByteString.CopyFromUtf8(prefix + "/"),
                RangeEnd = ByteString.CopyFromUtf8(prefix + "0"),
            };
            var reply = await client.Kv.RangeAsync(request, deadline: NodeClient.Within(Timeout));
            var expected = Enumerable.Range(0, Keys).Select(i => ($"{prefix}/{i}", $"{prefix} {i}")).Order();
            Assert.Equal(expected, reply.Kvs.Select(kv => (kv.Key.ToStringUtf8(), kv.Value.ToStringUtf8())).Order());
        }
    }

    private static async Task AssertVotersAsync(NodeClient client, params string[] names)
    {
        await WaitServingAsync(client);
        var list = await client.Cluster.MemberListAsync(
            new MemberListRequest { Linearizable = true },
            deadline: NodeClient.Within(Timeout)
        );
        Assert.Equal(names, list.Members.Where(m => !m.IsLearner).Select(m => m.Name).Order());
    }

    /// <summary>
    /// Checks that a node has everything up to the backup and nothing later, at a higher revision, and that a watch
    /// from an old revision gets a compaction error.
    /// </summary>
    private static async Task AssertRestoredAsync(NodeClient client, long saved)
    {
        await AssertHasKeysAsync(client, "first", "second");
        var reply = await client.Kv.RangeAsync(
            new RangeRequest { Key = ByteString.CopyFromUtf8("third/0") },
            deadline: NodeClient.Within(Timeout)
        );
        Assert.Empty(reply.Kvs);
        if (Target.UnderTest.IsEtcd)
        {
            return;
        }

        Assert.True(reply.Header.Revision > saved, $"restored at revision {reply.Header.Revision}, saved at {saved}");
        using var watch = client.Watch.Watch(deadline: NodeClient.Within(Timeout));
        var create = new WatchCreateRequest { Key = ByteString.CopyFromUtf8("first/0"), StartRevision = saved };
        await watch.RequestStream.WriteAsync(new WatchRequest { CreateRequest = create });
        do
        {
            Assert.True(await watch.ResponseStream.MoveNext(CancellationToken.None));
        } while (watch.ResponseStream.Current is { Created: true, Canceled: false });
        Assert.True(
            watch.ResponseStream.Current.Canceled,
            $"a watch from before the restore was answered {watch.ResponseStream.Current}"
        );
        Assert.True(
            watch.ResponseStream.Current.CompactRevision > saved,
            $"compacted at {watch.ResponseStream.Current.CompactRevision}, saved at {saved}"
        );
    }

    private static async Task WaitUntilCaughtUpAsync(NodeClient client, long revision)
    {
        var end = NodeClient.Within(Timeout);
        while (
            (await client.Kv.RangeAsync(new RangeRequest { Key = ByteString.CopyFromUtf8("x"), Serializable = true }))
                .Header
                .Revision < revision
        )
        {
            Assert.True(NodeClient.Within(TimeSpan.Zero) < end, $"{client.Name} does not reach revision {revision}");
            await Task.Delay(20);
        }
    }
}
