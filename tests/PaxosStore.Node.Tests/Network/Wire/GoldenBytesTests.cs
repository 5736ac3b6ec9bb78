using Akka.Actor;
using Akka.TestKit.Xunit2;
using Google.Protobuf;
using PaxosStore.Node.Disk.Journal;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Network.Wire;

namespace PaxosStore.Node.Tests.Network.Wire;

/// <summary>
/// The formats on the wire and on disk never change. A change here breaks rolling upgrades and old journals.
/// </summary>
public sealed class GoldenBytesTests : TestKit
{
    private static readonly Dictionary<string, string> Golden = new()
    {
        // Add entries, but never change them.
        ["Prepare"] = "09AB0000000000000011CD00000000000000520F0A0B08031122110000000000001007",
        ["Promise"] =
            "09AB0000000000000011CD000000000000005A400A0B08031122110000000000001008200928FFFFFFFFFFFFFFFF7F32"
            + "230809120B08031122110000000000001A12080310461880D095FFBC3122020102220103",
        ["PrepareRejected"] =
            "09AB0000000000000011CD00000000000000621A0A0B0803112211000000000000120B0804114433000000000000",
        ["Accept"] =
            "09AB0000000000000011CD000000000000006A320A0B080311221100000000000010091A12080310461880D095FFBC31"
            + "220201022201031A0B080310471881D095FFBC312008",
        ["Accepted"] = "09AB0000000000000011CD0000000000000072110A0B080311221100000000000010091802",
        ["AcceptRejected"] =
            "09AB0000000000000011CD000000000000007A1A0A0B0803112211000000000000120B0804114433000000000000",
        ["Confirm"] = "09AB0000000000000011CD000000000000008201110A0B0803112211000000000000100C1808",
        ["Confirmed"] = "09AB0000000000000011CD000000000000008A010F0A0B0803112211000000000000100C",
        ["ConfirmRejected"] =
            "09AB0000000000000011CD0000000000000092011A0A0B0803112211000000000000120B0804114433000000000000",
        ["ChosenUpTo"] = "09AB0000000000000011CD000000000000009A010F0A0B08031122110000000000001008",
        ["Probe"] = "09AB0000000000000011CD00000000000000A201020804",
        ["ProbeAnswer"] = "09AB0000000000000011CD00000000000000AA0106080410011803",
        ["Fetch"] = "09AB0000000000000011CD00000000000000B2010408091003",
        ["Ping"] = "09AB0000000000000011CD00000000000000CA0206080710021801",
        ["Pong"] = "09AB0000000000000011CD00000000000000D20206080710021801",
        ["ProposeQuery"] = "09AB0000000000000011CD00000000000000DA02020806",
        ["ProposeStatus"] = "09AB0000000000000011CD00000000000000E2020408061001",
        ["Entries"] = "09AB0000000000000011CD00000000000000BA011808091212080310461880D095FFBC31220201022201031809",
        ["Propose"] = "09AB0000000000000011CD00000000000000C20106080612020102",
        ["ProposeRejected"] = "09AB0000000000000011CD00000000000000CA010408061001",
        ["ReadBarrierRequest"] = "09AB0000000000000011CD00000000000000D2010F0807120B0803112211000000000000",
        ["ReadBarrier"] = "09AB0000000000000011CD00000000000000DA010408071008",
        ["ReadBarrierRejected"] = "09AB0000000000000011CD00000000000000E2010408071001",
        ["PromiseRecord"] = "0D0000002A584F9D0A0B0803112211000000000000",
        ["AcceptRecord"] = "25000000C4A7BC8612230809120B08031122110000000000001A12080310461880D095FFBC3122020102220103",
        ["LearnRecord"] = "18000000553F86241A1608091A12080310461880D095FFBC3122020102220103",
        ["ChosenRecord"] = "020000001FCC33042008",
        ["IdentityRecord"] = "1C000000F54A3BA02A1A09AB0000000000000011CD000000000000001A066E6F64652D31",
        ["JournalBatch"] =
            "0D0000002A584F9D0A0B080311221100000000000025000000C4A7BC8612230809120B08031122110000000000001A12"
            + "080310461880D095FFBC312202010222010318000000553F86241A1608091A12080310461880D095FFBC312202010222"
            + "0103020000001FCC330420081C000000F54A3BA02A1A09AB0000000000000011CD000000000000001A066E6F64652D31",
        ["Truncated"] = "09AB0000000000000011CD00000000000000EA010408081009",
        ["SnapshotRequest"] = "09AB0000000000000011CD00000000000000F20106080710081802",
        ["SnapshotPiece"] =
            "09AB0000000000000011CD00000000000000FA015B0A47080810461A410805123D080410401A15092211000000000000"
            + "1A0A687474703A2F2F613A311A1709443300000000000010021A0A687474703A2F2F623A322177000000000000001003"
            + "18022202AABB2A03010203351EF230F1",
        ["SnapshotGone"] = "09AB0000000000000011CD000000000000008202020808",
        ["HistoryRequest"] = "09AB0000000000000011CD00000000000000920314080310091A016620042805390100000000000000",
        ["ValueRequest"] =
            "09AB0000000000000011CD00000000000000A2031F080110011A0102210300000000000000280430053906000000000000004007",
        ["ValueReply"] = "09AB0000000000000011CD00000000000000AA03050801120102",
        ["HistoryPiece"] = "09AB0000000000000011CD000000000000009A0317080310091A016620042805320106390100000000000000",
        ["NotMember"] = "09AB0000000000000011CD000000000000009A02020804",
        ["TakeOver"] = "09AB0000000000000011CD00000000000000A2020D0A0B0803112211000000000000",
        ["Reconfigure"] =
            "09AB0000000000000011CD00000000000000AA02410806123D080410401A150922110000000000001A0A687474703A2F"
            + "2F613A311A1709443300000000000010021A0A687474703A2F2F623A32217700000000000000",
        ["ReconfigureRejected"] = "09AB0000000000000011CD00000000000000B2020408061003",
        ["StatusReply"] = "09AB0000000000000011CD00000000000000F202100A0B0905000000000000001006120107",
        ["StateChecksum+WantsReply"] = "09AB0000000000000011CD00000000000000BA020D08011902000000000000002001",
        ["SnapshotPiece+Hash"] =
            "09AB0000000000000011CD00000000000000FA01540A50080810461A410805123D080410401A15092211000000000000"
            + "1A0A687474703A2F2F613A311A1709443300000000000010021A0A687474703A2F2F623A322177000000000000003155"
            + "000000000000001001",
        ["StateChecksum"] = "09AB0000000000000011CD00000000000000BA02150880021188776655443322111900FFEEDDCCBBAA99",
        ["Entries+Leader"] =
            "09AB0000000000000011CD00000000000000BA01210809121B080310461880D095FFBC31220201022201033122110000"
            + "000000001809",
        ["SnapshotPiece+Run"] =
            "09AB0000000000000011CD00000000000000FA015A0A56080810461A410805123D080410401A15092211000000000000"
            + "1A0A687474703A2F2F613A311A1709443300000000000010021A0A687474703A2F2F623A32217700000000000000220B"
            + "080311221100000000000028001001",
        ["Promise+ActiveConfigurations"] =
            "09AB0000000000000011CD000000000000005A5E0A0B08031122110000000000001008200928FFFFFFFFFFFFFFFF7F3A"
            + "410805123D080410401A150922110000000000001A0A687474703A2F2F613A311A1709443300000000000010021A0A68"
            + "7474703A2F2F623A32217700000000000000",
        ["Accept+Next"] =
            "09AB0000000000000011CD000000000000006A5D0A0B080311221100000000000010091A4A080310461880D095FFBC31"
            + "2A3D080410401A150922110000000000001A0A687474703A2F2F613A311A1709443300000000000010021A0A68747470"
            + "3A2F2F623A322177000000000000002008",
        ["Confirmed+Chosen"] = "09AB0000000000000011CD000000000000008A01110A0B0803112211000000000000100C1808",
        ["AcceptRecord+Next"] =
            "5D000000286F4ED7125B0809120B08031122110000000000001A4A080310461880D095FFBC312A3D080410401A150922"
            + "110000000000001A0A687474703A2F2F613A311A1709443300000000000010021A0A687474703A2F2F623A3221770000"
            + "0000000000",
        ["BaseRecord"] =
            "5A000000E827B99A32580A47080810461A410805123D080410401A150922110000000000001A0A687474703A2F2F613A"
            + "311A1709443300000000000010021A0A687474703A2F2F623A32217700000000000000120B0804114433000000000000"
            + "1809",
        ["JournalReceipt"] = "09AB0000000000000011CD000000000000009202140904000000000000001009193300000000000000",
        ["JournalReport"] = "09AB0000000000000011CD000000000000008A020D09040000000000000010071809",
        ["PeerPositionRecord"] = "160000006FBE7D523A140933000000000000001104000000000000001809",
        ["JoinRequest"] = "0A05746F6B656E120A687474703A2F2F623A3219EF00000000000000220162511200000000000000",
        ["JoinRequest+Agreed"] = "280531AB00000000000000380148005802",
        ["JoinAnswer"] =
            "09AB000000000000001144330000000000001A47080810461A410805123D080410401A150922110000000000001A0A68"
            + "7474703A2F2F613A311A1709443300000000000010021A0A687474703A2F2F623A32217700000000000000400651CD00"
            + "0000000000005805",
        ["JoinAnswer+Empty"] = "22026E6F29EF0000000000000030053A0161491200000000000000",

        // These include optional fields.
        ["StateChecksum+Version"] = "09AB0000000000000011CD00000000000000BA020F080119020000000000000028033004",
        ["Accept+NotifyLearners"] =
            "09AB0000000000000011CD000000000000006A5F0A0B080311221100000000000010091A4A080310461880D095FFBC31"
            + "2A3D080410401A150922110000000000001A0A687474703A2F2F613A311A1709443300000000000010021A0A68747470"
            + "3A2F2F623A3221770000000000000020082801",
        ["ReadBarrier+Watermark"] =
            "09AB0000000000000011CD00000000000000DA0115080710081A0F0A0B08031122110000000000001007",
        ["Confirm+Done"] = "09AB0000000000000011CD000000000000008201130A0B0803112211000000000000100C18082004",
        ["Confirm+RoundTrip"] = "09AB0000000000000011CD000000000000008201130A0B0803112211000000000000100C18082805",
        ["Fetch+Bytes"] = "09AB0000000000000011CD00000000000000B20106080910031805",
        ["Confirm+Idle"] = "09AB0000000000000011CD000000000000008201130A0B0803112211000000000000100C18083005",
        ["Confirmed+Durable"] = "09AB0000000000000011CD000000000000008A01130A0B0803112211000000000000100C18082007",
        ["IdentityRecord+Directory"] =
            "2E0000005725C0712A2C09AB0000000000000011CD000000000000001A066E6F64652D3121EF00000000000000291200"
            + "000000000000",
        ["StatusRequest"] = "09AB0000000000000011CD00000000000000EA020E09050000000000000010061A0161",
        ["Probe+SenderUrl"] = "09AB0000000000000011CD000000000000001A0161A201020804",
        ["Reconfigure+Directory+Author"] =
            "09AB0000000000000011CD00000000000000AA022C08061228080510401A150922110000000000001A016121EF000000"
            + "000000002101000000000000002A026D65",
        ["Reconfigure+Replaces"] =
            "09AB0000000000000011CD00000000000000AA022508061221080510401A120922110000000000002905000000000000"
            + "00210100000000000000",
    };

    private readonly PaxosSerializer _serializer;

    public GoldenBytesTests() => _serializer = new PaxosSerializer((ExtendedActorSystem)Sys);

    public static TheoryData<string> Names => [.. Samples.All.Select(s => s.Name)];

    [Theory]
    [MemberData(nameof(Names))]
    public void Serialization_matches_the_golden_bytes(string name)
    {
        var written = Hex(Sample(name));
        Assert.True(Golden.GetValueOrDefault(name) == written, $"{name} is written as {written}");
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void The_golden_bytes_round_trip(string name)
    {
        var read = Read(Convert.FromHexString(Golden[name]), name);
        Assert.Equal(Sample(name).GetType(), read.GetType());
        Assert.Equal(Golden[name], Hex(read));
    }

    [Fact]
    public void Every_sample_has_golden_bytes_and_a_short_manifest()
    {
        Assert.Equal(Golden.Keys.Order(), Samples.All.Select(s => s.Name).Order());
        Assert.Equal(
            ["J", "JQ", "JR", "P"],
            Samples.All.Select(s => _serializer.Manifest(s.Message)).Distinct().Order()
        );
        Assert.Equal(4710, _serializer.Identifier);
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void Unknown_fields_are_ignored_except_between_journal_records(string name)
    {
        // Field 2000, wire type 0, value 1.
        byte[] later = [.. Convert.FromHexString(Golden[name]), 0x80, 0x7D, 0x01];
        switch (_serializer.Manifest(Sample(name)))
        {
            case "J":
                Assert.IsType<DamagedBatch>(Read(later, name));
                break;
            default:
                Assert.Equal(Golden[name], Hex(Read(later, name)));
                break;
        }
    }

    [Fact]
    public void Every_type_of_peer_message_has_a_sample()
    {
        var sampled = Samples
            .All.Select(s => s.Message)
            .OfType<PeerMessage>()
            .Select(m => WireCodec.ToWire(m).BodyCase);

        Assert.Equal(
            [WirePeerMessage.BodyOneofCase.None],
            Enum.GetValues<WirePeerMessage.BodyOneofCase>().Except(sampled)
        );
    }

    [Fact]
    public void A_greeting_matches_its_golden_bytes()
    {
        const string Bytes =
            "0A0A687474703A2F2F613A31121409CD00000000000000100519AB00000000000000180122060A016E120174"
            + "2A240A1409CD00000000000000100619EF00000000000000120A687474703A2F2F623A321801";
        var greeting = new Greeting("http://a:1", new(StoreId: 0xCD, Number: 5, ClusterId: 0xAB))
        {
            HasLeader = true,
            Callee = new ListedVoter("n", "t"),
            Fence = new Fence(new(StoreId: 0xCD, Number: 6, ClusterId: 0xEF), "http://b:2", IsDurable: true),
        };

        Assert.Equal(Bytes, Convert.ToHexString(Greeting.Encode(greeting)));
        Assert.Equal(greeting, Greeting.Decode(Convert.FromHexString(Bytes)));
        Assert.ThrowsAny<IOException>(() => Greeting.Decode(Convert.FromHexString(Bytes.AsSpan(0, 24))));
    }

    [Fact]
    public void A_message_without_a_body_is_reported_as_an_unknown_type()
    {
        var error = Assert.Throws<InvalidDataException>(() => _serializer.FromBinary([0x80, 0x7D, 0x01], "P"));
        Assert.Contains("has an unknown type", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_vote_without_a_value_is_rejected()
    {
        var vote = new WirePromise
        {
            Ballot = new WireBallot { Round = 1, Member = 2 },
        };
        vote.Entries.Add(new WireVote { Slot = 3 });
        var bytes = new WirePeerMessage
        {
            Cluster = 1,
            From = 2,
            Promise = vote,
        }.ToByteArray();
        Assert.Throws<InvalidDataException>(() => _serializer.FromBinary(bytes, "P"));
    }

    [Fact]
    public void An_unknown_manifest_or_type_is_rejected()
    {
        var refused = Assert.Throws<ArgumentException>(() => _serializer.FromBinary([], "Z"));
        Assert.Contains("unknown manifest 'Z'", refused.Message, StringComparison.Ordinal);
        Assert.Throws<ArgumentException>(() => _serializer.Manifest("text"));
        Assert.Throws<ArgumentException>(() => _serializer.ToBinary("text"));
    }

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(Names))]
    public void Corrupt_bytes_throw_only_expected_exceptions(string name)
    {
        var golden = Convert.FromHexString(Golden[name]);
        for (var length = 0; length < golden.Length; length++)
        {
            Refused(golden[..length], name);
        }

        for (var bit = 0; bit < golden.Length * 8; bit++)
        {
            var damaged = (byte[])golden.Clone();
            damaged[bit / 8] ^= (byte)(1 << (bit % 8));
            Refused(damaged, name);
        }
    }

    private void Refused(byte[] bytes, string name)
    {
        try
        {
            Read(bytes, name);
        }
        catch (Exception e) when (e is InvalidProtocolBufferException or InvalidDataException or FormatException)
        {
            // The error names the problem. Akka.Remote logs it and drops the message.
        }
    }

    private static object Sample(string name) => Samples.All.Single(s => s.Name == name).Message;

    private object Read(byte[] bytes, string name) => _serializer.FromBinary(bytes, _serializer.Manifest(Sample(name)));

    private string Hex(object message) => Convert.ToHexString(_serializer.ToBinary(message));
}
