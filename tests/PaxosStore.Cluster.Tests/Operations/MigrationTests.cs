using System.Security.Cryptography;
using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Operations;

/// <summary>
/// Verifies that snapshots migrate data from etcd to PaxosStore and back without changing query results.
/// </summary>
[Trait("Suite", "Long")]
public sealed class MigrationTests
{
    private const int Keys = 100_000;
    private const int Leases = 50;
    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(1);
    private static readonly ByteString All = ByteString.CopyFrom(0);

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    public async Task All_data_migrates_from_etcd_to_PaxosStore_and_back()
    {
        Skip.If(Target.UnderTest.IsEtcd, "the test requires both PaxosStore and etcd");
        RealEtcd.Require();
        Programs.Require(Target.Etcdctl);
        var token = "";
        await using var first = await TestCluster.StartAsync(Plan("first", 1, Target.Etcd));
        await first.RunAsync(async () =>
        {
            var compacted = await FillAsync(first.Clients[0]);
            token = await SignInAsync(first.Clients[0], "root", "secret");
            var expected = await CollectResponsesAsync(first.Clients[0], compacted);
            Assert.StartsWith(
                $"{Keys - 350} keys",
                expected[$"all at {expected["revision"]}"],
                StringComparison.Ordinal
            );

            var toPaxos = await SaveAsync(first);
            await using var paxos = TestCluster.Prepare(Plan("paxos", 3, Target.PaxosStore));
            await paxos.RunAsync(async () =>
            {
                foreach (var member in paxos.Members)
                {
                    await RunAsync(
                        Target.ControlProgram(),
                        "offline",
                        "restore",
                        toPaxos,
                        "--data-dir",
                        member.DataDirectory
                    );
                }

                await StartAsync(paxos);
                foreach (var client in paxos.Clients)
                {
                    Compare(expected, await CollectResponsesAsync(client, compacted));
                }

                var toEtcd = await SaveAsync(paxos);
                await using var second = TestCluster.Prepare(Plan("second", 1, Target.Etcd));
                await second.RunAsync(async () =>
                {
                    var member = second.Members[0];
                    await RunAsync(
                        Target.Etcdctl,
                        "snapshot",
                        "restore",
                        toEtcd,
                        "--data-dir",
                        member.DataDirectory,
                        "--name",
                        member.Name,
                        "--initial-cluster",
                        $"{member.Name}={member.PeerUrl}",
                        "--initial-advertise-peer-urls",
                        member.PeerUrl,
                        "--initial-cluster-token",
                        "second"
                    );
                    await StartAsync(second);
                    Compare(expected, await CollectResponsesAsync(second.Clients[0], compacted));
                });
            });
        });

        ClusterPlan Plan(string purpose, int size, Target target) =>
            new(purpose, size, "--quota-backend-bytes", $"{4L << 30}")
            {
                Target = target,
                Token = () => token.Length == 0 ? null : token,
            };

        async Task StartAsync(TestCluster cluster)
        {
            token = "";
            foreach (var member in cluster.Members)
            {
                member.Start();
            }

            await Task.WhenAll(cluster.Members.Select(n => n.WaitReadyAsync(Timeout)));
            token = await SignInAsync(cluster.Clients[0], "root", "secret");
            await cluster.StartAllAsync();
        }
    }

    /// <summary>The database of a killed etcd lacks the last writes, which are only in its log.</summary>
    [SkippableFact]
    public async Task Restore_accepts_an_etcd_directory_after_a_clean_stop_but_not_after_a_kill()
    {
        Skip.If(Target.UnderTest.IsEtcd, "the test requires both PaxosStore and etcd");
        await using var etcd = await TestCluster.StartAsync(
            new ClusterPlan("directory", 1, "--backend-batch-interval", "1h") { Target = Target.SystemEtcd }
        );
        await etcd.RunAsync(async () =>
        {
            var member = etcd.Members[0];
            var client = etcd.Clients[0];
            await client.Kv.PutAsync(new PutRequest { Key = Key(1) });

            // A request for a hash makes etcd write everything in memory to its database first.
            await client.Maintenance.HashAsync(new HashRequest());
            await client.Kv.PutAsync(new PutRequest { Key = Key(2) });
            Assert.Contains(
                "if etcd is using it, stop it first",
                (await RestoreAsync("running")).Error,
                StringComparison.Ordinal
            );
            member.Kill();
            Assert.Contains(
                "holds 1 writes that are not in the database yet",
                (await RestoreAsync("killed")).Error,
                StringComparison.Ordinal
            );
            Assert.False(Directory.Exists(Path.Combine(etcd.Directory, "killed")));
            Assert.Equal(0, (await RestoreAsync("killed", "--ignore-log")).ExitCode);

            await etcd.StartAllAsync();
            await client.Kv.PutAsync(new PutRequest { Key = Key(3) }, deadline: MemberClient.Within(Timeout));
            await member.StopAsync(Timeout);
            var stopped = await RestoreAsync("stopped");
            Assert.True(stopped.ExitCode == 0, $"{stopped}");
            Assert.Contains("holds revision 4 with its history", stopped.Output, StringComparison.Ordinal);

            Task<ProgramResult> RestoreAsync(string directory, params string[] more) =>
                Programs.RunAsync(
                    Target.ControlProgram(),
                    [
                        "offline",
                        "restore",
                        "--allow-open-access",
                        member.DataDirectory,
                        "--data-dir",
                        Path.Combine(etcd.Directory, directory),
                        .. more,
                    ],
                    timeout: Timeout
                );
        });
    }

    /// <summary>Writes keys with history, deletes, leases and users. Returns the compacted revision.</summary>
    private static async Task<long> FillAsync(MemberClient client)
    {
        for (var lease = 1; lease <= Leases; lease++)
        {
            await client.Lease.LeaseGrantAsync(new LeaseGrantRequest { ID = lease, TTL = 100_000 + lease });
        }

        for (var from = 0; from < Keys; from += 100)
        {
            await PutAsync(client, Enumerable.Range(from, 100), "first");
        }

        var compacted = (await PutAsync(client, Enumerable.Range(0, 100), "second")).Header.Revision;
        for (var from = 0; from < Keys / 5; from += 100)
        {
            await PutAsync(client, Enumerable.Range(from, 100), "third");
        }

        await client.Kv.DeleteRangeAsync(new DeleteRangeRequest { Key = Key(100), RangeEnd = Key(500) });
        await client.Kv.CompactAsync(new CompactionRequest { Revision = compacted });
        await PutAsync(client, Enumerable.Range(200, 50), "again");

        foreach (var name in (string[])["root", "reader"])
        {
            await client.Auth.UserAddAsync(
                new AuthUserAddRequest { Name = name, Password = name == "root" ? "secret" : name }
            );
        }

        await client.Auth.RoleAddAsync(new AuthRoleAddRequest { Name = "r" });
        var permission = new Authpb.Permission
        {
            PermType = Authpb.Permission.Types.Type.Read,
            Key = Key(0),
            RangeEnd = Key(10),
        };
        await client.Auth.RoleGrantPermissionAsync(
            new AuthRoleGrantPermissionRequest { Name = "r", Perm = permission }
        );
        await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "reader", Role = "r" });
        await client.Auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await client.Auth.AuthEnableAsync(new AuthEnableRequest());
        return compacted;
    }

    private static async Task<TxnResponse> PutAsync(MemberClient client, IEnumerable<int> keys, string text)
    {
        var txn = new TxnRequest();
        txn.Success.AddRange(
            keys.Select(i => new RequestOp
            {
                RequestPut = new PutRequest
                {
                    Key = Key(i),
                    Value = ByteString.CopyFromUtf8($"{text} {i} {new string('x', i % 300)}"),
                    Lease = i % 1000 < Leases ? (i % 1000) + 1 : 0,
                },
            })
        );
        return await client.Kv.TxnAsync(txn, deadline: MemberClient.Within(Timeout));
    }

    /// <summary>Runs a fixed set of queries and returns the results by query name. Long results are hashed.</summary>
    private static async Task<Dictionary<string, string>> CollectResponsesAsync(MemberClient client, long compacted)
    {
        var newest = (
            await client.Kv.RangeAsync(new RangeRequest { Key = Key(0) }, deadline: MemberClient.Within(Timeout))
        )
            .Header
            .Revision;
        var answers = new Dictionary<string, string> { ["revision"] = $"{newest}" };
        foreach (
            var revision in (long[])
                [compacted - 1, compacted, compacted + 1, compacted + 100, newest - 1, newest, newest + 1]
        )
        {
            answers[$"all at {revision}"] = await QueryAsync(async () =>
            {
                var reply = await client.Kv.RangeAsync(
                    new RangeRequest
                    {
                        Key = All,
                        RangeEnd = All,
                        Revision = revision,
                    },
                    deadline: MemberClient.Within(Timeout)
                );
                reply.Header = null;
                return $"{reply.Count} keys, {Convert.ToHexString(SHA256.HashData(reply.ToByteArray()))}";
            });
        }

        answers["changes"] = await ReadChangesAsync(client, compacted, newest);
        for (var lease = 1; lease <= Leases + 1; lease++)
        {
            var reply = await client.Lease.LeaseTimeToLiveAsync(
                new LeaseTimeToLiveRequest { ID = lease, Keys = true },
                deadline: MemberClient.Within(Timeout)
            );
            answers[$"lease {lease}"] =
                $"{reply.GrantedTTL} "
                + $"{string.Join(',', reply.Keys.Select(k => k.ToStringUtf8()).Order(StringComparer.Ordinal))}";
        }

        answers["role"] = await QueryAsync(async () =>
            $"{(await client.Auth.RoleGetAsync(new AuthRoleGetRequest { Role = "r" })).Perm}"
        );
        answers["user"] = await QueryAsync(async () =>
            $"{(await client.Auth.UserGetAsync(new AuthUserGetRequest { Name = "reader" })).Roles}"
        );
        answers["sign in"] = await QueryAsync(async () =>
            $"{(await SignInAsync(client, "reader", "reader")).Length > 0}"
        );
        answers["sign in wrongly"] = await QueryAsync(() => SignInAsync(client, "reader", "secret"));
        return answers;
    }

    private static async Task<string> ReadChangesAsync(MemberClient client, long from, long to)
    {
        using var hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
        using var call = client.Watch.Watch(deadline: MemberClient.Within(Timeout));
        await call.RequestStream.WriteAsync(
            new WatchRequest
            {
                CreateRequest = new WatchCreateRequest
                {
                    Key = All,
                    RangeEnd = All,
                    StartRevision = from,
                    PrevKv = true,
                },
            }
        );
        var events = 0;
        var last = 0L;
        while (last < to && await call.ResponseStream.MoveNext(CancellationToken.None))
        {
            Assert.False(call.ResponseStream.Current.Canceled, $"{call.ResponseStream.Current}");
            foreach (var change in call.ResponseStream.Current.Events)
            {
                hash.AppendData(change.ToByteArray());
                events = events + 1;
                last = change.Kv.ModRevision;
            }
        }

        return $"{events} changes, {Convert.ToHexString(hash.GetHashAndReset())}";
    }

    private static async Task<string> QueryAsync(Func<Task<string>> ask)
    {
        try
        {
            return await ask();
        }
        catch (RpcException e)
        {
            return $"{e.StatusCode} {e.Status.Detail}";
        }
    }

    private static void Compare(Dictionary<string, string> expected, Dictionary<string, string> actual)
    {
        foreach (var (question, answer) in expected)
        {
            Assert.Equal($"{question}: {answer}", $"{question}: {actual[question]}");
        }
    }

    private static async Task<string> SignInAsync(MemberClient client, string name, string password) =>
        (
            await client.Auth.AuthenticateAsync(
                new AuthenticateRequest { Name = name, Password = password },
                deadline: MemberClient.Within(Timeout)
            )
        ).Token;

    private static async Task<string> SaveAsync(TestCluster cluster)
    {
        var file = Path.Combine(cluster.Directory, "snapshot.db");
        await RunAsync(
            Target.Etcdctl,
            "--endpoints",
            cluster.Members[0].ClientUrl,
            "--user",
            "root:secret",
            "snapshot",
            "save",
            file
        );
        return file;
    }

    private static async Task RunAsync(string program, params string[] arguments)
    {
        var result = await Programs.RunAsync(
            program,
            arguments,
            environment: new Dictionary<string, string> { ["ETCDCTL_API"] = "3" },
            timeout: Timeout
        );
        Assert.True(result.ExitCode == 0, $"{program} {string.Join(' ', arguments)}: {result}");
    }

    private static ByteString Key(int number) => ByteString.CopyFromUtf8($"key{number:000000}");
}
