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

/// <summary>
/// Logs, snapshots and peer messages contain these bytes, so all future versions must read them. Changing an expected
/// value changes the format.
/// </summary>
public class GoldenBytesTests
{
    private static readonly KeyRange FromA = new(Bytes.Of("a"), ReadOnlyMemory<byte>.Empty);
    private static readonly KeyValue Kv = new(Bytes.Of("k"), Bytes.Of("v"), 2, 3, 4, 5);
    private static readonly Comparison Newer = new(
        KeyRange.SingleKey(Bytes.Of("c")),
        CompareTarget.Mod,
        CompareResult.Greater,
        2,
        default
    );
    private static readonly ZnodeSession Held = new(5, 6);
    private static readonly ZnodeStat Stat = new(1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11);
    private static readonly PutOp Put = new(Bytes.Of("k"), Bytes.Of("v")) { Lease = 300, PreviousKv = true };

    private static readonly RangeOp Range = new(Bytes.Range("a", "z"))
    {
        Limit = 4,
        Revision = 7,
        Order = SortOrder.Ascend,
        Target = SortTarget.Version,
        KeysOnly = true,
    };

    private static readonly ImmutableSortedDictionary<string, string> Some = ImmutableSortedDictionary<string, string>
        .Empty.Add("a", "1")
        .Add("b", "2");
    private static readonly CatalogNode Node = new("n", "i", "h", Some, Some, true);
    private static readonly CatalogService Service = new(
        Node: "n",
        Id: "s",
        Name: "web",
        Tags: ["t"],
        Address: "h",
        Port: 80,
        TaggedAddresses: Some,
        Meta: Some,
        PassingWeight: 1,
        WarningWeight: 2,
        EnableTagOverride: true
    );

    private static readonly CatalogCheck Check = new(
        Node: "n",
        Id: "c",
        Name: "name",
        ServiceId: "s",
        ServiceName: "web",
        Status: CheckStatus.Warning,
        Notes: "note",
        Output: "o",
        Kind: CheckKind.Ttl,
        Definition: "{}",
        Ttl: TimeSpan.FromTicks(3),
        DeregisterAfter: TimeSpan.FromTicks(4)
    );

    private static readonly CatalogSession Session = new(
        Id: 5,
        Name: "x",
        Node: "n",
        LockDelay: TimeSpan.FromTicks(3),
        DeletesKeys: true,
        Ttl: "15s",
        Lifetime: TimeSpan.FromTicks(4),
        NodeChecks: ["a"],
        ServiceChecks: ["b"]
    );

    /// <summary>
    /// The expected bytes after the envelope (format version, client 7, request 1, nothing acknowledged).
    /// </summary>
    private static readonly (string Hex, KvCommand Command)[] Commands =
    [
        ("0101016102017A080E01010100000000", new WriteCommand(Range)),
        ("0102016B0176D80401", new WriteCommand(Put)),
        ("0102016B017600801E", new WriteCommand(new PutOp(Bytes.Of("k"), Bytes.Of("v")) { TtlSeconds = 15 })),
        ("010301000101", new WriteCommand(new DeleteRangeOp(Bytes.AllKeys) { PreviousKvs = true })),
        (
            "010401016300020104000102016B0176D804010104000000",
            new WriteCommand(new TxnOp([Newer], [Put], [new TxnOp([], [], [])]))
        ),
        ("0102016B0176D80409", new WriteCommand(Put with { Space = KeySpace.Znodes })),
        ("010301610500", new WriteCommand(new DeleteRangeOp(FromA with { Space = KeySpace.Znodes }))),
        ("020C", new CompactCommand(6)),
        ("030A78", new LeaseGrantCommand(5, 60)),
        ("040A", new LeaseRevokeCommand(5)),
        ("43020A0C", new LeaseRevokeUnusedCommand([5, 6])),
        ("05020204", new LeaseKeepAliveCommand([1, 2])),
        ("060300000000000000026E31010475726C310170", new PublishMemberCommand(3, "n1", ["url1"], "p")),
        ("07", new OpenClientSessionCommand()),
        ("0A01030000000000000001", new AlarmCommand(true, 3, AlarmKind.NoSpace)),
        (
            "32030000000000000004020A0C0E0000",
            new PublishSettingsCommand(3, new PublishedSettings(2, 1, 5, new Retention(new TimeSpan(6), 7)))
        ),
        ("33010300000000000000", new ConfigureCommand([3])),
        ("340300000000000000", new ForgetMemberCommand(3)),
        ("350300000000000000", new RecordPromotionCommand(3)),
        (
            "4008060300000000000000040102016B000105000000000000000101",
            new ComparedCommand(
                new RegisterClientCommand(3),
                3,
                2,
                [new(1, KeyRange.SingleKey(Bytes.Of("k")), [5], new byte[] { 1 })]
            )
        ),
        ("0806", new RegisterClientCommand(3)),
        ("0906040203016B0000", new NumberedWriteCommand(3, 2, 1, new DeleteRangeOp(KeyRange.SingleKey(Bytes.Of("k"))))),
        ("0A00000000000000000002", new AlarmCommand(false, 0, AlarmKind.Corrupt)),
        ("0B01", new AuthSwitchCommand(true)),
        ("0C0201", new ApiSwitchCommand(ClientApi.ZooKeeper, Close: true)),
        ("1D02612F", new ConsulRootCommand("a/")),
        ("3603000000000000000A0C010000", new RestoreBeginCommand(new RestoreOffer(3, 5, 6, IsMigration: true))),
        ("3703000000000000000A0176", new RestorePieceCommand(3, 5, Bytes.Of("v"))),
        ("380300000000000000", new Retired.RestoreCommitV2(3)),
        ("50030000000000000001", new Retired.RestoreMergeV2(3, TakesUsers: true)),
        ("6403000000000000000001", new RestoreCommitCommand(3, IsOwnBackup: true)),
        (
            "650001016100000001020406",
            new RevertCommand(KeySpace.User, [new(Bytes.Of("a"), 0, null) { Expiry = new(1, new(2), new(3)) }])
        ),
        ("390300000000000000", new RestoreCancelCommand(3)),
        ("3001", new SuspendCommand(Retires: true)),
        ("310300000000000000", new SwitchCommand(3)),
        ("4100017001610604", new QuotaSetCommand(new(KeySpace.User, "p", "a", new Footprint(3, 2)))),
        ("4201012F", new QuotaRemoveCommand(KeySpace.Znodes, "/")),
        ("3B", new EraseHistoryCommand()),
        ("2F0A0C", new ConsulMigrationCommand(5, MinSessionTtlMs: 6)),
        (
            "3A0102022F610A0101017603010108016200000105737570657200",
            new RevertCommand(
                KeySpace.Znodes,
                [
                    new(
                        Bytes.Of("/a"),
                        5,
                        new(Bytes.Of("v"))
                        {
                            Flags = 3,
                            Acl = ZnodeAcl.Open,
                            IsContainer = true,
                            NextSequence = 4,
                        }
                    ),
                    new(Bytes.Of("b"), 0, null),
                ]
            )
            {
                Ids = [AclId.Super],
            }
        ),
        (
            "FF0101750161FD3000",
            new SuspendCommand { Caller = Caller.Member, Origin = new(ChangeSource.Consul, "u", "a") }
        ),
        ("0D016E010168", new UserAddCommand("n", "h")),
        ("0D016E00", new UserAddCommand("n", null)),
        ("0E016E", new UserDeleteCommand("n")),
        ("0F016E0168", new UserPasswordCommand("n", "h")),
        ("10016E017201", new UserRoleCommand("n", "r", true)),
        ("110172", new RoleAddCommand("r")),
        ("120172", new RoleDeleteCommand("r")),
        ("13017203016101", new RoleGrantCommand("r", new Permission(Access.ReadWrite, FromA))),
        ("140172016101", new RoleRevokeCommand("r", FromA)),
        ("15016E06017478", new AuthenticateCommand("n", 3, "t", 60)),
        ("160201740175", new TouchTokensCommand(["t", "u"])),
        ("1702040A020C", new SequenceCommand([new LeaseRevokeCommand(5), new CompactCommand(6)])),
        ("6001040A", new SequenceCommand([new LeaseRevokeCommand(5)]) { StopsAtRefusal = true }),
        (
            "1C0102016B0176AC020E0A04",
            new ConsulTxnCommand([new ConsulKvOp(ConsulVerb.Lock, Bytes.Of("k"), Bytes.Of("v"), 300, 7, 5, 2)])
        ),
        (
            "1E016E0169016802016101310162013202016101310162013201000101016E0173037765620101740168A0010201610131"
                + "016201320201610131016201320204010001016E0163046E616D6501730377656201046E6F7465016F0374746C027B7D06"
                + "080100",
            new CatalogRegisterCommand(Node, true, Service, [Check], true, false)
        ),
        ("1F016E01730163", new CatalogDeregisterCommand("n", "s", "c")),
        ("2A016E016302016F06", new CheckStatusCommand("n", "c", CheckStatus.Critical, "o", 3)),
        ("28030000000000000008", new RunnerAliveCommand(3, TimeSpan.FromTicks(4))),
        (
            "29030000000000000008012A016E016302016F06",
            new ProbeCommand(new(3, 4), ProbeVerdict.Suspected, new("n", "c", CheckStatus.Critical, "o", 3))
        ),
        (
            "20020104016B000000000000010E6E016E016901680201610131016201320201610131016201320100",
            new CatalogTxnCommand([
                new ConsulKvOp(ConsulVerb.Get, Bytes.Of("k")),
                new CatalogOp(ConsulVerb.Cas, 7, Node),
            ])
        ),
        (
            "210169016E016401730101017701030001",
            new AclPolicyCommand(new("i", "n", "d", "s", [new(AclResource.Service, "w", true, Access.ReadWrite)]), true)
        ),
        (
            "22010101720161016801640101700106080000",
            new AclTokenCommand(AclTokenMode.Update, ["r"], new("a", "h", "d", ["p"], true, 3, 4))
        ),
        (
            "220100016101680164000006080101" + "0177016301016D",
            new AclTokenCommand(
                AclTokenMode.Update,
                [],
                new("a", "h", "d", [], false, 3, 4)
                {
                    Grants = [new(AclGrantKind.ServiceIdentity, "w", "c", true)],
                    AuthMethod = "m",
                }
            )
        ),
        (
            "240169016E016401017001020178000001",
            new AclRoleCommand(new("i", "n", "d", ["p"], [new(AclGrantKind.NodeIdentity, "x")]), IsNew: true)
        ),
        ("3C016D0164", new AclAuthMethodCommand(new("m", "d"))),
        ("3D016D", new AclAuthMethodDeleteCommand("m")),
        ("3E0169016D016401", new AclBindingRuleCommand(new("i", "m", "d"), IsNew: true)),
        ("3F0169", new AclBindingRuleDeleteCommand("i")),
        ("250169", new AclRoleDeleteCommand("i")),
        ("260169016E010A01640000", new QueryPutCommand(new("i", "n", IsTemplate: true, 5, "d"), IsNew: false)),
        ("270169", new QueryDeleteCommand("i")),
        (
            "5801690173010101770103",
            new AclPolicyRulesCommand("i", "s", [new(AclResource.Service, "w", true, Access.ReadWrite)])
        ),
        ("34312D74616D726F66", new EndFormat1Command()),
        ("8C030700000000000000", new RecordDataVersionCommand(DataVersion.UnusedApisClosed, 7)),
        ("23010161", new AclDeleteCommand(true, "a")),
        ("2B0A0178016E0601033135730801016101016200", new SessionCreateCommand(Session)),
        ("2C0A", new SessionRenewCommand(5)),
        ("2D0A", new SessionDestroyCommand(5)),
        ("2E01650170016E01730174", new FireEventCommand(new CatalogEvent("e", Bytes.Of("p"), "n", "s", "t"))),
        (
            "180A0C010269700161" + "00" + "01",
            new ZnodeWriteCommand(Held, [new AclId("ip", "a")], [], EnforcesQuota: true)
        ),
        (
            "180A0C0001" + "01022F61010176010AD804" + "00",
            Multi(new ZnodeCreate("/a", Bytes.Of("v"), ZnodeAcl.Open, CreateMode.Ttl, 300))
        ),
        ("180A0C0002" + "02022F6101" + "05022F6106" + "00", Multi(new ZnodeDelete("/a"), new ZnodeCheck("/a", 3))),
        (
            "180A0C0002" + "03022F610006" + "03022F61010001" + "00",
            Multi(new ZnodeSetData("/a", null, 3), new ZnodeSetData("/a", Bytes.Of("")))
        ),
        (
            "180A0C0001" + "04022F61000120026970016106" + "00",
            Multi(new ZnodeSetAcl("/a", [new AclEntry(ZnodeRights.Admin, new AclId("ip", "a"))], 3))
        ),
        ("180A0C0001" + "06022F61020406080A0C0E10121416" + "00", Multi(new ZnodeRestore("/a", Stat))),
        ("190A0173D8040000", new ZnodeConnectCommand(5, Bytes.Of("s"), 300)),
        ("1A0A0CD80401", new ZnodeRenewCommand(Held, 300) { IsUnadmitted = true }),
        ("1B0A0C", new ZnodeCloseCommand(Held)),
        ("FD040A", new LeaseRevokeCommand(5) { Caller = Caller.Member }),
        ("FE01040A", new LeaseRevokeCommand(5) { Caller = Caller.Guest(ClientApi.Consul) }),
        ("FC03616E6E0601040A", new LeaseRevokeCommand(5) { Caller = new Caller("ann", 3) { Kind = CallerKind.Login } }),
    ];

    /// <summary>The expected bytes after the format version.</summary>
    private static readonly (string Hex, KvResult Result)[] Results =
    [
        ("0110020101016B01760406080A0112", new WriteResult(new RangeResult([Kv], true, 9)) { Revision = 8, Term = 2 }),
        ("0110020200", new WriteResult(new PutResult(null)) { Revision = 8, Term = 2 }),
        (
            "011002030402016B01760406080A016B01760406080A",
            new WriteResult(new DeleteRangeResult(2, [Kv, Kv])) { Revision = 8, Term = 2 }
        ),
        (
            "0110020401020201016B01760406080A030200",
            new WriteResult(new TxnResult(true, [new PutResult(Kv), new DeleteRangeResult(1, [])]))
            {
                Revision = 8,
                Term = 2,
            }
        ),
        ("021002", new DoneResult { Revision = 8, Term = 2 }),
        ("0310020A78", new LeaseGrantResult(5, 60) { Revision = 8, Term = 2 }),
        ("04100206", new LeaseRevokeResult(3) { Revision = 8, Term = 2 }),
        ("05100203780001", new LeaseKeepAliveResult([60, 0, LeaseKeepAliveResult.Denied]) { Revision = 8, Term = 2 }),
        ("06100209", new RefusedResult(KvErrorCode.LeaseNotFound) { Revision = 8, Term = 2 }),
        (
            "0810020202100204100206",
            new SequenceResult([
                new DoneResult { Revision = 8, Term = 2 },
                new LeaseRevokeResult(3) { Revision = 8, Term = 2 },
            ])
            {
                Revision = 8,
                Term = 2,
            }
        ),
        (
            "0C100202016B010176AC02020A0406016B0000000004060102050A",
            new ConsulTxnResult(
                [
                    new ConsulEntry(Bytes.Of("k"), Bytes.Of("v"), 300, 1, 5, 2, 3),
                    new ConsulEntry(Bytes.Of("k"), null, 0, 0, 0, 2, 3),
                ],
                [new ConsulFailure(1, ConsulError.LockHeld, 5)]
            )
            {
                Revision = 8,
                Term = 2,
            }
        ),
        (
            "0B00000201016B0000000004060004066E016E01690168020161013101620132020161013101620132010001020800",
            new CatalogTxnResult(
                [new ConsulEntry(Bytes.Of("k"), null, 0, 0, 0, 2, 3), new CatalogEntry(2, 3, Node)],
                [new(1, ConsulError.NodeMissing, 0)]
            )
        ),
        ("0D10020A0178016E06010331357308010161010162", new SessionResult(Session) { Revision = 8, Term = 2 }),
        (
            "09100201C901020406080A0C0E10121416022F61",
            new ZnodeWriteResult([new ZnodeOutcome(ZnodeError.NoNode, Stat, "/a")]) { Revision = 8, Term = 2 }
        ),
        ("0A10020A0C", new ZnodeConnectResult(Held) { Revision = 8, Term = 2 }),
        (
            "07100201030000000000000001",
            new AlarmResult([new AlarmInfo(3, AlarmKind.NoSpace)]) { Revision = 8, Term = 2 }
        ),
    ];

    [Fact]
    public void Commands_match_their_golden_bytes()
    {
        foreach (var (hex, command) in Commands)
        {
            var bytes = Convert.FromHexString("0107000000000000000200" + hex);
            Assert.Equal(Convert.ToHexString(bytes), Convert.ToHexString(CommandCodec.Encode(7, 1, 0, command)));
            var read = CommandCodec.Decode(bytes).Command;
            Assert.Equal((command.GetType(), command.Caller), (read.GetType(), read.Caller));
            Assert.Equal(bytes, CommandCodec.Encode(7, 1, 0, read));
        }
    }

    /// <summary>An older member stops at a tag that it does not know, so no peer may propose one.</summary>
    [Fact]
    public void A_command_requires_the_level_that_has_added_its_tag() =>
        Assert.All(Commands.Select(row => row.Command), command =>
        {
            var writer = new ByteWriter(256);
            command.Write(writer);
            var level = writer.Written[0] switch
            {
                <= 67 => FeatureLevel.Initial,
                80 or 88 or 96 => FeatureLevel.Second,
                _ => FeatureLevel.Third,
            };
            Assert.InRange(command.RequiredLevel(), level, FeatureLevel.Latest);
        });

    [Fact]
    public void Results_and_events_match_their_golden_bytes()
    {
        foreach (var (hex, result) in Results)
        {
            Assert.Equal("01" + hex, Bytes.Hex(result));
            var read = ByteCodec.Decode(Convert.FromHexString("01" + hex), CommandTable.ReadResult);
            Assert.Equal((result.GetType(), "01" + hex), (read.GetType(), Bytes.Hex(read)));
        }

        Assert.Equal(
            "010201016B01760406080A0000016B01760406080A01016B01760406080A",
            Bytes.Hex([new KvEvent(true, Kv, null), new KvEvent(false, Kv, Kv)])
        );
    }

    [Fact]
    public void Every_command_and_result_type_has_golden_bytes()
    {
        object[] held =
        [
            .. Commands.Select(c => c.Command),
            .. Commands.Select(c => c.Command).OfType<WriteCommand>().Select(w => w.Op),
            .. Commands.Select(c => c.Command).OfType<ZnodeWriteCommand>().SelectMany(w => w.Ops),
            .. Results.Select(r => r.Result),
            .. Results.Select(r => r.Result).OfType<WriteResult>().Select(w => w.Op),
        ];
        Type[] kinds = [typeof(KvCommand), typeof(KvOp), typeof(ZnodeOp), typeof(KvResult), typeof(KvOpResult)];
        var all = typeof(KvCommand).Assembly.GetTypes().Where(t => !t.IsAbstract && kinds.Any(t.IsSubclassOf));

        // A selection has no encoding of its own: it is written as a RangeResult.
        Assert.Equal([typeof(KeySelection)], all.Except(held.Select(h => h.GetType())));
    }

    private static ZnodeWriteCommand Multi(params ImmutableArray<ZnodeOp> ops) => new(Held, [], ops);
}
