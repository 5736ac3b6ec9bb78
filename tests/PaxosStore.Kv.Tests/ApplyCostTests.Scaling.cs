using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Restore;
using PaxosStore.Kv.Retired;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Kv.Tests;

public partial class ApplyCostTests
{
    /// <summary>Each scenario fills a store with n records and returns a command that touches them.</summary>
    private static readonly Dictionary<string, Func<StateMachineHarness, int, KvCommand>> Scenarios = new()
    {
        ["delete range"] = After(AddLease, new WriteCommand(new DeleteRangeOp(Bytes.AllKeys))),
        ["delete keys with a TTL"] = After(
            (machine, n) =>
                machine.RunAll(
                    Many<KvCommand>(n, i => new WriteCommand(new PutOp(Bytes.Of($"k{i}"), default) { TtlSeconds = 60 }))
                ),
            new WriteCommand(new DeleteRangeOp(Bytes.AllKeys))
        ),
        ["numbered write"] = (machine, n) =>
        {
            AddLease(machine, n);
            machine.Run(new RegisterClientCommand(1));
            return new NumberedWriteCommand(1, 1, 1, new DeleteRangeOp(Bytes.AllKeys) { PreviousKvs = true });
        },
        ["compared"] = (machine, n) =>
        {
            machine.RunAll(Many<KvCommand>(n, i => new WriteCommand(new PutOp(Bytes.Of($"k{i}"), new byte[300]))));
            var all = new Comparison(Bytes.AllKeys, CompareTarget.Value, CompareResult.Equal, 0, new byte[300]);
            var command = new WriteCommand(new TxnOp([all], [], []));
            return ComparisonPlan.Create(machine.View, command)!.AttachTo(command);
        },
        ["revoke"] = After(AddLease, new LeaseRevokeCommand(1)),
        ["revoke unused"] = After(AddLease, n => new LeaseRevokeUnusedCommand(Many(n, _ => 1L))),
        ["compact"] = After(AddLease, new CompactCommand(2)),
        ["erase history"] = After(AddLease, new EraseHistoryCommand()),
        ["lease expiry"] = Expiry(AddLease),
        ["keep alive"] = After(AddLease, n => new LeaseKeepAliveCommand(Many(n, _ => 1L))),
        ["sequence"] = (_, n) => new SequenceCommand(Many<KvCommand>(n, i => Registration($"s{i}"))),
        ["delete tree"] = After(
            (machine, n) =>
            {
                machine.Run(new ConsulRootCommand(""));
                AddLease(machine, n);
            },
            new ConsulTxnCommand([new(ConsulVerb.DeleteTree, Bytes.Of("k"))])
        ),
        ["node with services"] = After(AddServices, Deregister),
        ["node with locks"] = After(AddLocks, Deregister),
        ["node in a txn"] = After(AddServices, new CatalogTxnCommand([new CatalogOp(ConsulVerb.Delete, 0, Node)])),
        ["node checks"] = After(AddServices, n =>
            Registration("s0") with
            {
                Checks = Many(n, i => Check($"c{i}", "")),
            }
        ),
        ["replace checks"] = After((machine, n) => machine.Run(ManyChecks(n, "a")), n => ManyChecks(n, "b")),
        ["critical check"] = After(AddLocks, new CheckStatusCommand("n", "s0", CheckStatus.Critical, "", 0)),
        ["check expiry"] = Expiry(
            (machine, n) =>
            {
                AddLocks(machine, n);
                machine.Run(
                    Registration("s0") with
                    {
                        Checks = [Check("s0", "s0") with { Ttl = TimeSpan.FromSeconds(5) }],
                    }
                );
            }
        ),
        ["create session"] = After(AddServices, BoundSession),
        ["destroy session"] = (machine, n) =>
        {
            AddServices(machine, n);
            return new SessionDestroyCommand(((SessionResult)machine.Run(BoundSession(n))).Session.Id);
        },
        ["multi"] = Ephemerals,
        ["close"] = (machine, n) =>
        {
            var multi = Ephemerals(machine, n);
            Assert.Equal(ZnodeError.None, ((ZnodeWriteResult)machine.Run(multi)).Error);
            return new ZnodeCloseCommand(multi.Session);
        },
        ["close below a deep quota path"] = (machine, n) =>
        {
            var multi = Ephemerals(machine, 0);
            var path = "";
            for (var depth = 0; depth < n / 4; depth++)
            {
                path += "/a";
                Create(path, CreateMode.Persistent);
                Create(ZnodePaths.Quotas + path, CreateMode.Persistent);
            }

            Create(path + "/e", CreateMode.Ephemeral);
            return new ZnodeCloseCommand(multi.Session);

            void Create(string znode, CreateMode mode)
            {
                var result = machine.Run(multi with { Ops = [new ZnodeCreate(znode, null, ZnodeAcl.Open, mode)] });
                Assert.Equal(ZnodeError.None, ((ZnodeWriteResult)result).Error);
            }
        },
        ["rules of many lengths"] = (machine, n) =>
        {
            // The total size of the rules is linear in n.
            AddTokens(machine, 1);
            var rules = Many((int)Math.Sqrt(400 * n), i => new AclRule(
                AclResource.Key,
                new string('a', i) + "b",
                IsPrefix: true,
                Access.Read
            ));
            return new AclPolicyCommand(new AclPolicy("p", "p", "", "", rules), IsNew: true);
        },
        ["policy"] = After(AddTokens, new AclPolicyCommand(new AclPolicy("p", "p", "", "", []), IsNew: true)),
        ["policy rules"] = (machine, n) =>
        {
            machine.RaiseLevel(FeatureLevel.Second);
            AddTokens(machine, n);
            var create = new AclPolicyCommand(new AclPolicy("p", "p", "", "", []), IsNew: true);
            Assert.IsType<DoneResult>(machine.Run(create with { Caller = Caller.Member }));
            return new AclPolicyRulesCommand("p", "", []);
        },
        ["ACL role"] = After(AddTokens, new AclRoleCommand(new AclRole("l", "l", "", ["p"], []), IsNew: true)),
        ["delete ACL role"] = After(AddTokens, new AclRoleDeleteCommand("l")),
        ["token"] = After(AddTokens, Token(-1)),
        ["delete token"] = After(AddTokens, new AclDeleteCommand(IsToken: true, "t0")),
        ["delete auth method"] = After(AddJwtTokens, new AclAuthMethodDeleteCommand("m")),
        ["expired tokens"] = After(
            (machine, n) =>
            {
                AddTokens(machine, n);
                for (var millisecond = 0; millisecond < 100; millisecond++)
                {
                    machine.Apply();
                }
            },
            Token(-1)
        ),
        ["delete role"] = After(AddTokens, new RoleDeleteCommand("r")),
        ["delete user"] = After(AddTokens, new UserDeleteCommand(Token(0).Token.User)),
        ["touch tokens"] = After(AddLogins, n => new TouchTokensCommand(Many(n, i => $"t{i}"))),
        ["disable auth"] = After(AddTokens, new AuthSwitchCommand(false)),
        ["close an API"] = After(AddTokens, new ApiSwitchCommand(ClientApi.Consul, Close: true)),
        ["move the root"] = After(AddTokens, new ConsulRootCommand("other/")),
        ["add role"] = After(AddTokens, new RoleAddCommand("other")),
        ["add user"] = After(AddTokens, new UserAddCommand("other", null)),
        ["grant role"] = After(AddTokens, new UserRoleCommand("root", "r", Grant: true)),
        ["grant permission"] = After(AddPermissions, Grant(-1)),
        ["revoke permission"] = After(AddPermissions, new RoleRevokeCommand("r", Grant(0).Permission.Range)),
        ["change password"] = After(AddLogins, new UserPasswordCommand("u", "other")),
        ["authenticate"] = (machine, n) =>
        {
            AddLogins(machine, n);
            return Login(machine, -1);
        },
        ["probe"] = (machine, n) =>
        {
            AddLocks(machine, n);
            var runner = new CatalogRunner(1, machine.Run(new RunnerAliveCommand(1, TimeSpan.FromHours(1))).Revision);
            var definition = machine.View.Find(CatalogKeys.Of(CatalogKeys.Checks, "n", "s0"))!.ModRevision;
            return new ProbeCommand(
                runner,
                default,
                new CheckStatusCommand("n", "s0", CheckStatus.Critical, "", definition)
            );
        },
        ["last piece of a restore"] = (machine, n) => BeginRestore(machine, n, isMigration: false).Pieces().Single(),
        ["commit a restore"] = (machine, n) => Upload(machine, n, isMigration: false),
        ["merge a restore"] = (machine, n) =>
        {
            machine.RunAll([.. Enumerable.Range(1, n).Select(id => new LeaseGrantCommand(id, 60))]);
            machine.RunAll([
                .. Enumerable
                    .Range(1, n)
                    .Select(id => new WriteCommand(new PutOp(Bytes.Of($"held{id}"), default) { Lease = id })),
            ]);
            return Upload(machine, n, isMigration: false) with { IsOwnBackup = true };
        },
        ["switch"] = (machine, n) =>
        {
            machine.Run(new SuspendCommand());
            machine.Run(Upload(machine, n, isMigration: true));
            return new SwitchCommand(RestoreId: 1);
        },
        ["rename service"] = After(
            (machine, n) => machine.Run(ManyChecks(n, "c")),
            _ => Registration("s") with { Service = Registration("s").Service! with { Name = "t" } }
        ),
    };

    /// <summary>Commands that touch a bounded number of records.</summary>
    private static readonly Type[] Unmeasured =
    [
        typeof(AclAuthMethodCommand),
        typeof(AclBindingRuleCommand),
        typeof(AclBindingRuleDeleteCommand),
        typeof(AlarmCommand),
        typeof(ConfigureCommand),
        typeof(EndFormat1Command),
        typeof(FireEventCommand),
        typeof(ForgetMemberCommand),
        typeof(OpenClientSessionCommand),
        typeof(PublishMemberCommand),
        typeof(PublishSettingsCommand),
        typeof(RecordDataVersionCommand),
        typeof(RecordPromotionCommand),
        typeof(RegisterClientCommand),
        typeof(QueryDeleteCommand),
        typeof(QueryPutCommand),
        typeof(QuotaRemoveCommand),
        typeof(QuotaSetCommand),
        typeof(ConsulMigrationCommand),
        typeof(RestoreBeginCommand),
        typeof(RestoreCancelCommand),
        typeof(Retired.RestoreCommitV2),
        typeof(Retired.RestoreMergeV2),
        typeof(RevertCommand),
        typeof(RunnerAliveCommand),
        typeof(SuspendCommand),
        typeof(SessionRenewCommand),
        typeof(ZnodeConnectCommand),
        typeof(ZnodeRenewCommand),
    ];

    public static TheoryData<string> ScenarioNames => [.. Scenarios.Keys];

    [Fact]
    public void Every_command_declares_how_it_scales()
    {
        var commands = typeof(KvCommand)
            .Assembly.GetTypes()
            .Where(t => t.IsSubclassOf(typeof(KvCommand)) && !t.IsAbstract);
        var measured = Scenarios.Values.Select(scenario => scenario(new StateMachineHarness(), 2).GetType());

        Assert.Empty(commands.Except(measured).Except(Unmeasured));
    }

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(ScenarioNames))]
    public void Ten_times_the_records_cost_at_most_fifteen_times_the_work(string scenario)
    {
        // The first run pays for static initialization.
        // With 100 records, the logarithm of sorting all their keys would exceed the factor by itself.
        Measure(scenario, 2);
        var probe = Scenarios[scenario](new StateMachineHarness(), 2);
        var n =
            probe is AclCommand or AuthCommand
            && scenario is not ("expired tokens" or "touch tokens" or "change password")
                ? 100
                : 400;
        var small = Measure(scenario, n);
        var large = Measure(scenario, 10 * n);

        Assert.InRange(large.Allocated, 1, 15 * small.Allocated);
        Assert.InRange(large.Comparisons, 0, 15 * small.Comparisons);
    }

    private static RestoreImage BeginRestore(StateMachineHarness machine, int leases, bool isMigration)
    {
        var source = new StateMachineHarness();
        for (var id = 1; id <= leases; id++)
        {
            source.Run(new LeaseGrantCommand(id, 60));
            source.Put($"k{id}", "v", lease: id);
        }

        var image = RestoreTests.ImageOf(source, id: 1, isMigration);
        machine.Run(new RestoreBeginCommand(image.Offer));
        return image;
    }

    private static RestoreCommitCommand Upload(StateMachineHarness machine, int leases, bool isMigration)
    {
        machine.RunAll([.. BeginRestore(machine, leases, isMigration).Pieces()]);
        return new RestoreCommitCommand(1);
    }

    private static (long Allocated, long Comparisons) Measure(string scenario, int n)
    {
        var machine = new StateMachineHarness();
        var command = Scenarios[scenario](machine, n) with { Caller = Caller.Member };
        var allocated = GC.GetAllocatedBytesForCurrentThread();
        var comparisons = ByteOrder.Comparisons;
        Assert.IsNotType<RefusedResult>(machine.Run(command));
        return (GC.GetAllocatedBytesForCurrentThread() - allocated, ByteOrder.Comparisons - comparisons);
    }

    private static Func<StateMachineHarness, int, KvCommand> After(
        Action<StateMachineHarness, int> fill,
        KvCommand command
    ) => After(fill, _ => command);

    private static Func<StateMachineHarness, int, KvCommand> After(
        Action<StateMachineHarness, int> fill,
        Func<int, KvCommand> command
    ) =>
        (machine, n) =>
        {
            fill(machine, n);
            return command(n);
        };

    private static Func<StateMachineHarness, int, KvCommand> Expiry(Action<StateMachineHarness, int> fill) =>
        (machine, n) =>
        {
            fill(machine, n);
            machine.Time += TimeSpan.FromMinutes(1);
            return new LeaseGrantCommand(2, 5);
        };

    private static ImmutableArray<T> Many<T>(int n, Func<int, T> item) => [.. Enumerable.Range(0, n).Select(item)];

    private static CatalogRegisterCommand ManyChecks(int n, string prefix) =>
        Registration("s") with
        {
            Checks = Many(n, i => Check($"{prefix}{i}", "s")),
            ReplacesChecks = true,
        };

    private static SessionCreateCommand BoundSession(int n) =>
        new(new CatalogSession(0, "", "n", default, false, "", default, [], Many(n, i => $"s{i}")));

    /// <summary>Each token has a policy and an identity of its own, so that no two share a role.</summary>
    private static AclTokenCommand Token(int i) =>
        new(
            AclTokenMode.Create,
            ["r"],
            new AclToken($"t{i}", $"d{i}", "", ["p", $"own{i}"], false, 0, 1_050)
            {
                Grants = [new(AclGrantKind.Role, "l"), new(AclGrantKind.NodeIdentity, $"n{i}")],
            }
        )
        {
            Caller = Caller.Member,
        };

    private static void AddJwtTokens(StateMachineHarness machine, int n)
    {
        AddTokens(machine, 1);
        machine.Run(new AclAuthMethodCommand(new AclAuthMethod("m", "")) { Caller = Caller.Member });
        foreach (var command in Enumerable.Range(1, n).Select(Token))
        {
            machine.Run(command with { Token = command.Token with { AuthMethod = "m" } });
        }
    }

    private static ZnodeWriteCommand Ephemerals(StateMachineHarness machine, int n)
    {
        var session = ((ZnodeConnectResult)machine.Run(new ZnodeConnectCommand(0, new byte[16], 5_000))).Session;
        return new(
            session,
            [],
            Many<ZnodeOp>(n, i => new ZnodeCreate($"/e{i}", null, ZnodeAcl.Open, CreateMode.Ephemeral))
        );
    }

    private static RoleGrantCommand Grant(int i) =>
        new("r", new Permission(Access.Read, KeyRange.SingleKey(Bytes.Of($"k{i}"))));

    private static AuthenticateCommand Login(StateMachineHarness machine, int i) =>
        new("u", machine.View.Auth.Revision, $"t{i}", 300) { Caller = Caller.Member };

    private static void AddPermissions(StateMachineHarness machine, int n) =>
        machine.RunAll([new RoleAddCommand("r"), .. Many(n, Grant)]);

    private static void AddLogins(StateMachineHarness machine, int n)
    {
        machine.Run(new UserAddCommand("u", "hash"));
        AddTokens(machine, 0);
        Assert.All(machine.RunAll(Many(n, i => Login(machine, i))), applied =>
            Assert.IsType<DoneResult>(applied.Result)
        );
    }

    private static void AddLease(StateMachineHarness machine, int n)
    {
        machine.Run(new LeaseGrantCommand(1, 5));
        AddKeys(machine, n, lease: 1);
    }

    private static void AddTokens(StateMachineHarness machine, int n)
    {
        machine.RunAll([
            new RoleAddCommand("r"),
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", true),
        ]);
        machine.Run(new AuthSwitchCommand(true));
        Assert.All(machine.RunAll(Many(n, Token)), applied => Assert.IsType<DoneResult>(applied.Result));
    }
}
