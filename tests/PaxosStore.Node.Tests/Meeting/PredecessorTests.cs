using PaxosStore.Consensus;
using PaxosStore.Formats;
using PaxosStore.Formats.Etcd;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Machine;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Tests.Meeting;

/// <summary>Follows the addresses of a predecessor through the files that keep them.</summary>
public sealed class PredecessorTests
{
    private const string A = "http://a:2380";
    private const string B = "https://[::1]:2380";

    [Fact]
    public void The_identity_file_keeps_the_predecessor()
    {
        var self = new MemberId(1);
        var identity = new DirectoryIdentity(new(2, self, 3), "a", LogBase.Initial(new Configuration([self])))
        {
            Lineage = new Lineage(Root: 4, Order: 5).Next(unixMs: 6, [A, B], [A]),
        };

        var read = IdentityFile.Decode(IdentityFile.Encode(identity))!;

        Assert.Equal(new Predecessor(5, [A, B]), read.Lineage.Predecessor);
    }

    [Fact]
    public void A_backup_lists_the_addresses_at_which_the_members_have_run()
    {
        var state = new KvStateMachine();
        KvCommand[] commands =
        [
            new OpenClientSessionCommand(),
            new PublishMemberCommand(1, "a", [], A) { Caller = Caller.Member },
            new PublishMemberCommand(2, "b", [], B) { Caller = Caller.Member },
        ];
        state.Apply(
            new LogBatch(
                1,
                1,
                default,
                0,
                [.. commands.Select((command, i) => (ReadOnlyMemory<byte>)CommandCodec.Encode(1, i + 1, 1, command))]
            )
        );
        using var backup = new KvBackup(state.PinView(), new Lineage(Root: 1));
        var bytes = backup.Chunks().SelectMany(chunk => chunk.ToArray()).ToArray();

        var reader = new KvBackupReader((at, into) => bytes.AsSpan((int)at, into.Length).CopyTo(into), bytes.Length);

        Assert.Equal([A, B], reader.PeerUrls.ToArray());
    }
}
