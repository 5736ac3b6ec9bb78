using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>An event that a client has fired.</summary>
internal sealed class UserEvent(CatalogEvent fired, ulong incarnation, long revision)
{
    public string ID => ConsulIds.FormatEvent(incarnation, revision);
    public string Name => fired.Name;
    public byte[]? Payload => fired.Payload.IsEmpty ? null : fired.Payload.ToArray();
    public string NodeFilter => fired.NodeFilter;
    public string ServiceFilter => fired.ServiceFilter;
    public string TagFilter => fired.TagFilter;
    public int Version { get; } = 1;

    /// <summary>The Lamport time. It is 0 in the reply to the client that fires the event.</summary>
    public long LTime { get; set; }
}
