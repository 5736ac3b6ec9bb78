using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>
/// Checks a caller's catalog permissions. The checks read records, because commands refer to IDs whereas permissions
/// refer to service names.
/// </summary>
internal sealed class CatalogRights(CatalogEdit edit, Authorizer caller)
{
    public bool Read(AclResource resource, string name) =>
        caller.Check(Access.Read, AclRule.KeyOf(resource, name)) == KvErrorCode.None;

    public bool Write(AclResource resource, string name) =>
        caller.Check(Access.Write, AclRule.KeyOf(resource, name)) == KvErrorCode.None;

    /// <summary>
    /// Returns whether the caller may register a node. No permission is needed if the node is unchanged.
    /// </summary>
    public bool Put(CatalogNode node, bool keepsExisting) =>
        (Write(AclResource.Node, node.Name) && Rename(node))
        || (
            edit.Node(node.Name) is { } existing
            && (keepsExisting || ByteCodec.Encode(existing.Write).AsSpan().SequenceEqual(ByteCodec.Encode(node.Write)))
        );

    /// <summary>Returns whether the caller may remove the node whose ID a registration takes.</summary>
    public bool Rename(CatalogNode node) =>
        edit.FindRenamed(node) is not { } other || Write(AclResource.Node, other.Name);

    /// <summary>Returns whether the caller may write a service, and any existing service with the same ID.</summary>
    public bool Put(CatalogService service) =>
        Write(AclResource.Service, service.Name) && ChangeService(service.Node, service.Id);

    /// <summary>Returns whether the caller may write a check, and any existing check with the same ID.</summary>
    public bool Put(CatalogCheck check) => Owns(check) && ChangeCheck(check.Node, check.Id);

    /// <summary>Stops when the budget is exhausted. The edit is then incomplete, and cannot be committed.</summary>
    public bool Put(IEnumerable<CatalogCheck> checks) => checks.TakeWhile(_ => edit.TryContinue()).All(Put);

    // A missing record needs no permission: the command changes nothing, or fails.

    public bool ChangeService(string node, string id) =>
        edit.Service(node, id) is not { } service || Write(AclResource.Service, service.Name);

    public bool ChangeCheck(string node, string id) => edit.Check(node, id) is not { } check || Owns(check);

    public bool ChangeQuery(string id) => edit.Query(id) is not { } query || Write(AclResource.Query, query.Name);

    public bool ChangeSession(long id) =>
        edit.Session(id) is not { } session || Write(AclResource.Session, session.Node);

    /// <summary>
    /// Returns whether the caller may write a check. The two reserved node check IDs always require node permission,
    /// because they can invalidate other clients' sessions.
    /// </summary>
    private bool Owns(CatalogCheck check) =>
        check.ServiceId.Length == 0
            ? Write(AclResource.Node, check.Node)
            : ChangeService(check.Node, check.ServiceId)
                && (!IsReservedNodeCheck(check.Id) || Write(AclResource.Node, check.Node));

    private static bool IsReservedNodeCheck(string id) =>
        CatalogEdit.IsSame(id, CatalogCheck.NodeAlive) || CatalogEdit.IsSame(id, CatalogCheck.NodeMaintenance);
}
