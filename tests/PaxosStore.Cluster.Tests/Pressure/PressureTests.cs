using System.Net.Sockets;
using System.Net.WebSockets;
using System.Text.RegularExpressions;
using Etcdserverpb;
using Grpc.Core;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;
using Xunit.Abstractions;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>
/// Sends the most expensive form of every request from 50 connections to three nearly full members with 512 MB. CI
/// runs a slice, and the full profile all. <c>PAXOSTEST_PRESSURE</c> selects attacks by a regular expression.
/// </summary>
[Collection(ExclusiveCollection.Name)]
[Trait("Load", "Heavy")]
[Trait("Suite", "Long")]
public sealed partial class PressureTests(ITestOutputHelper output)
{
    private const long LimitMegabytes = 512;
    private const int Connections = 50;
    private const string Slice =
        "^(grpc KV/Range|json KV/Range|grpc KV/Txn logged reads|grpc Watch/Watch many|consul GET /v1/health/service/"
        + "|http list|grpc History/Versions|zookeeper SetAcl|transport unfinished znode request)$";

    private static readonly TimeSpan RoundTime = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    [Fact]
    public async Task No_request_stops_a_member_or_starves_another_client()
    {
        var selection = new Regex(TestEnvironment.Attacks ?? Profile.Choose(ci: Slice, full: "."));
        Attack[] all =
        [
            .. EtcdAttacks.All,
            .. HttpAttacks.All,
            .. await ConsulAttacks.ListAsync(),
            .. ZooKeeperAttacks.All,
            .. TransportAttacks.All,
        ];
        var attacks = Array.FindAll(all, attack => selection.IsMatch(attack.Name));
        Assert.NotEmpty(attacks);

        var extraPorts = TakePorts();
        await using var cluster = await TestCluster.StartAsync(CreatePlan(extraPorts));
        var members = GetPorts(cluster, extraPorts);
        await cluster.RunAsync(async () =>
        {
            var users = await AddUsersAsync(cluster.Clients[0]);
            using var data = new PressureData(cluster.Clients[0], members[0], users.Root.Token!);
            await data.FillAsync();
            var status = await cluster.Clients[0].Maintenance.StatusAsync(new(), [new("token", users.Root.Token!)]);
            Report(
                $"{attacks.Length} of {all.Length} attacks; the store holds {status.DbSize >> 20} of {status.DbSizeQuota >> 20} MB"
            );

            var longestWait = TimeSpan.Zero;
            foreach (var attack in attacks)
            {
                var wait = await RunAsync(attack, cluster, members, users, data);
                longestWait = wait > longestWait ? wait : longestWait;
            }

            var peak = GetPeakMegabytes(cluster);
            Assert.All(cluster.Members, member =>
                Assert.DoesNotContain("OutOfMemory", member.LogSinceStart, StringComparison.Ordinal)
            );
            await RestartAsync(cluster);
            await data.RepairAsync();
            Report(
                $"longest wait {longestWait.TotalSeconds:F1} s; peak {peak} MB, and {GetPeakMegabytes(cluster)} MB after a restart"
            );
            Assert.InRange(Math.Max(peak, GetPeakMegabytes(cluster)), 1, LimitMegabytes);
        });
    }

    private static MemberPorts[] TakePorts() =>
        [.. Enumerable.Range(0, 3).Select(_ => new MemberPorts(0, FreePorts.One(), FreePorts.One(), FreePorts.One()))];

    private static MemberPorts[] GetPorts(TestCluster cluster, MemberPorts[] extraPorts) =>
        [.. extraPorts.Select((ports, i) => ports with { Etcd = cluster.Members[i].Ports.Client })];

    /// <summary>The runtime derives this heap limit from a container's limit. Setting it needs no cgroup.</summary>
    private static ClusterPlan CreatePlan(MemberPorts[] ports) =>
        new("pressure", 3)
        {
            Target = Target.PaxosStore,
            Wrapper = _ => ["env", $"DOTNET_GCHeapHardLimit={(LimitMegabytes << 20) / 4 * 3:x}"],
            FlagsOf = i =>
                [
                    $"--consul-listen-urls=http://127.0.0.1:{ports[i].Consul}",
                    $"--consul-dns-port={ports[i].Dns}",
                    $"--zookeeper-listen-urls=tcp://127.0.0.1:{ports[i].ZooKeeper}",
                ],
        };

    private static async Task<Users> AddUsersAsync(MemberClient client)
    {
        var auth = client.Auth;
        string[] names = ["root", "mallory", "nobody", "bystander"];
        foreach (var name in names)
        {
            await auth.UserAddAsync(new AuthUserAddRequest { Name = name, Password = Identity.Password });
        }

        await auth.RoleAddAsync(new AuthRoleAddRequest { Name = "own" });
        var own = new Authpb.Permission
        {
            PermType = Authpb.Permission.Types.Type.Readwrite,
            Key = PressureData.Text(Bystander.Prefix),
            RangeEnd = PressureData.EndOf(Bystander.Prefix),
        };
        await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = "own", Perm = own });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "bystander", Role = "own" });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "root", Role = "root" });
        await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = "mallory", Role = "root" });
        await client.CloseAllApisAsync(Identity.Password);
        var users = await Task.WhenAll(names.Select(SignInAsync));
        return new Users(users[0], users[1], users[2], users[3]);

        async Task<Identity> SignInAsync(string name) =>
            new(name, (await auth.AuthenticateAsync(new() { Name = name, Password = Identity.Password })).Token);
    }

    /// <summary>
    /// Runs an attack without and with rights, and returns the longest wait of a well-behaved client. That client
    /// repeats no request, so one that the member lets time out fails the test.
    /// </summary>
    private async Task<TimeSpan> RunAsync(
        Attack attack,
        TestCluster cluster,
        MemberPorts[] members,
        Users users,
        PressureData data
    )
    {
        var send = attack.Prepare();
        using var bystander = new Bystander(cluster.Clients[1], members[1], users.Bystander);
        await bystander.ConnectAsync();

        // Most connections go to the bystander's member. The others make all members propose at once.
        MemberPorts MemberOf(int connection) => members[connection % 10 < 8 ? 1 : connection % 2 * 2];
        var withoutRights = RunRoundAsync(
            send,
            MemberOf,
            i => i % 4 < 2 ? users.Nobody : new Identity(null, null),
            churn: null
        );
        var waitWithout = await bystander.RunAsync(withoutRights);
        var withRights = attack.OnlyWithoutRights
            ? Task.FromResult("not sent")
            : RunRoundAsync(send, MemberOf, _ => users.Mallory, attack.NeedsChurn ? data : null);
        var waitWith = await bystander.RunAsync(withRights);
        Report(
            $"{attack.Name} | without rights: {await withoutRights}, wait {waitWithout.TotalSeconds:F1} s "
                + $"| with rights: {await withRights}, wait {waitWith.TotalSeconds:F1} s | {GetPeakMegabytes(cluster)} MB"
        );
        if (attack.Writes)
        {
            await data.RepairAsync();
        }

        return waitWith > waitWithout ? waitWith : waitWithout;
    }

    /// <summary>Returns what became of the requests. Every other attacker reads nothing.</summary>
    private static async Task<string> RunRoundAsync(
        Func<Attacker, Task> send,
        Func<int, MemberPorts> memberOf,
        Func<int, Identity> identityOf,
        PressureData? churn
    )
    {
        using var round = new CancellationTokenSource(RoundTime);
        var attackers = Enumerable
            .Range(0, Connections)
            .Select(i => new Attacker(memberOf(i), identityOf(i), i % 2 == 0, round.Token))
            .ToList();
        var sending = Task.WhenAll(attackers.Select(attacker => Task.Run(() => AttackAsync(send, attacker))));
        for (var i = 0; churn is not null && !round.IsCancellationRequested; i++)
        {
            await churn.OverwriteAsync(i, CancellationToken.None);
        }

        await sending;
        attackers.ForEach(attacker => attacker.Dispose());
        var outcomes = attackers.SelectMany(attacker => attacker.Outcomes).CountBy(outcome => outcome);
        return string.Concat(outcomes.Select(count => $"{count.Value}×{count.Key} "))
            + $"{attackers.Sum(attacker => attacker.RepliedBytes) >> 20} MB";
    }

    private static async Task AttackAsync(Func<Attacker, Task> send, Attacker attacker)
    {
        try
        {
            await send(attacker);
            await send(attacker);
        }
        catch (Exception e)
            when (e
                    is IOException
                        or HttpRequestException
                        or SocketException
                        or WebSocketException
                        or OperationCanceledException
            )
        {
            attacker.Outcomes.Enqueue(attacker.RoundEnd.IsCancellationRequested ? "unfinished" : "closed");
        }
    }

    private static async Task RestartAsync(TestCluster cluster)
    {
        foreach (var member in cluster.Members)
        {
            member.Kill();
        }

        foreach (var member in cluster.Members)
        {
            member.Start();
        }

        await Task.WhenAll(cluster.Members.Select(member => member.WaitReadyAsync(StartTimeout)));
    }

    /// <summary>Leaves out the mapped program files, which a container's limit would only page out.</summary>
    internal static long GetPeakMegabytes(TestCluster cluster) =>
        cluster.Members.Max(member =>
        {
            Assert.True(member.IsRunning, $"{member.Name} has exited");
            var status = File.ReadAllText($"/proc/{member.Pid}/status");
            return (ReadKilobytes("VmHWM") - ReadKilobytes("RssFile")) >> 10;

            long ReadKilobytes(string name) => long.Parse(Regex.Match(status, name + @":\s+(\d+)").Groups[1].Value);
        });

    private void Report(string line) => Measurements.Report(output, $"pressure: {line}");

    private sealed record Users(Identity Root, Identity Mallory, Identity Nobody, Identity Bystander);
}
