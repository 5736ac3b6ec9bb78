using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>Publishes a user event. The store keeps only the most recent events.</summary>
/// <param name="Event">The event to publish.</param>
public sealed record FireEventCommand(CatalogEvent Event) : CatalogCommand
{
    internal const byte Tag = 46;

    /// <inheritdoc/>
    public override bool AddsData() => true;

    internal static FireEventCommand Read(ref ByteReader reader) => new(CatalogEvent.Read(ref reader));

    internal override void Write(ByteWriter writer) => Event.Write(writer.Byte(Tag));

    internal override bool IsAllowed(CatalogRights rights) => rights.Write(AclResource.Event, Event.Name);

    internal override KvResult Change(CatalogEdit edit)
    {
        edit.Add(Event);
        return new DoneResult();
    }
}
