using Akka.Persistence;

namespace PaxosStore.AkkaNet.Persistence;

/// <summary>An atomic write on its way into the store.</summary>
internal sealed class PendingWrite
{
    public PendingWrite(AtomicWrite write, StreamCodec codec)
    {
        PersistenceId = write.PersistenceId;
        First = write.LowestSequenceNr;
        Count = write.Size;
        try
        {
            Value = StreamValue.Join(((IEnumerable<IPersistentRepresentation>)write.Payload).Select(codec.EncodeEvent));
        }
        catch (Exception e)
        {
            // The application's serializer can throw anything. The actor gets the exception in OnPersistRejected.
            Rejection = e;
        }
    }

    public string PersistenceId { get; }

    public long First { get; }

    public int Count { get; }

    public long Last => First + Count - 1;

    public byte[] Value { get; } = [];

    /// <summary>Why the write was not stored and never can be. The actor lives on after a rejection.</summary>
    public Exception? Rejection { get; set; }
}
