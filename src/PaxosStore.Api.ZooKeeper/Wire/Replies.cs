using PaxosStore.Formats.ZooKeeper;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Api.ZooKeeper;

/// <summary>Encodes the frames that the server sends.</summary>
internal static class Replies
{
    private const int SyncConnected = 3;

    /// <summary>Writes the connect response. A timeout of 0 means that the session has expired.</summary>
    public static void Connected(
        this JuteWriter writer,
        ConnectRequest request,
        int timeoutMs,
        long sessionId,
        ReadOnlyMemory<byte> password
    )
    {
        writer.Begin().Int(0).Int(timeoutMs).Long(sessionId).Buffer(password);
        if (request.HasReadOnly)
        {
            writer.Bool(false);
        }

        writer.End();
    }

    /// <summary>Begins a reply. Only a reply without an error has a body.</summary>
    public static JuteWriter Reply(this JuteWriter writer, int xid, long zxid, ZnodeError error = ZnodeError.None) =>
        writer.Begin().Int(xid).Long(zxid).Int((int)error);

    /// <summary>
    /// Writes a watch event. As in ZooKeeper 3.9, the header has the zxid of the change (-1 if unknown).
    /// </summary>
    public static void Event(this JuteWriter writer, ZnodeChange change, string path, long zxid = -1) =>
        writer.Reply(-1, zxid).Int((int)change).Int(SyncConnected).Text(path).End();

    /// <summary>Begins the result of one operation of a multi.</summary>
    public static JuteWriter Item(this JuteWriter writer, OpCode type) => writer.Int((int)type).Bool(false).Int(0);

    public static JuteWriter FailedItem(this JuteWriter writer, ZnodeError error) =>
        writer.Int((int)OpCode.Error).Bool(false).Int((int)error).Int((int)error);

    public static JuteWriter EndOfItems(this JuteWriter writer) => writer.Int(-1).Bool(true).Int(-1);

    /// <summary>Writes the reply to a write. A failed multi reports errors per operation, not in its header.</summary>
    public static void Result(this JuteWriter writer, int xid, Request.Write write, ZnodeWriteResult result)
    {
        var outcomes = result.Outcomes;
        var failed = result.Error != ZnodeError.None;
        writer.Reply(xid, result.Revision, write.IsMulti ? ZnodeError.None : result.Error);
        if (write.IsMulti)
        {
            for (var i = 0; i < write.Ops.Length; i++)
            {
                if (failed)
                {
                    writer.FailedItem(i < outcomes.Length ? outcomes[i].Error : ZnodeError.RuntimeInconsistency);
                }
                else
                {
                    writer.Item(write.Types[i]).Outcome(write.Types[i], outcomes[i]);
                }
            }

            writer.EndOfItems();
        }
        else if (!failed)
        {
            writer.Outcome(write.Types[0], outcomes[0]);
        }

        writer.End();
    }

    private static JuteWriter Outcome(this JuteWriter writer, OpCode type, in ZnodeOutcome outcome) =>
        type switch
        {
            OpCode.Delete or OpCode.Check or OpCode.Restore => writer,
            OpCode.SetData or OpCode.SetAcl => writer.Stat(outcome.Stat),
            OpCode.Create => writer.Text(outcome.Path),
            _ => writer.Text(outcome.Path).Stat(outcome.Stat),
        };
}
