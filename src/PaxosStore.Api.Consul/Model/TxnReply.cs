using System.Text;
using PaxosStore.Api.Consul.Json;
using PaxosStore.Kv.Consul;

namespace PaxosStore.Api.Consul.Model;

/// <summary>One result of a transaction that is a record of the catalog.</summary>
[OmitEmpty]
internal sealed record TxnItem(NodeInfo? Node = null, NodeService? Service = null, HealthCheck? Check = null);

/// <summary>A failed operation. Clients compare the text with Consul's.</summary>
internal sealed record TxnError(long OpIndex, string What)
{
    internal static TxnError From(ConsulOp op, ConsulFailure failure, string session) =>
        new(failure.Op, op is ConsulKvOp keyOp ? Describe(keyOp, failure, session) : Describe((CatalogOp)op, failure));

    private static string Describe(CatalogOp op, ConsulFailure failure)
    {
        var action = op.Verb == ConsulVerb.Cas ? "set" : "delete";
        var item = op.Item switch
        {
            CatalogService service => $"service \"{service.Id}\" on node \"{service.Node}\"",
            CatalogCheck check => $"check \"{check.Id}\" on node \"{check.Node}\"",
            var node => $"node \"{((CatalogNode)node).Name}\"",
        };
        return failure.Error switch
        {
            ConsulError.PermissionDenied => "Permission denied",
            ConsulError.NodeMissing => "Missing node registration",
            ConsulError.ServiceMissing => "Missing service registration",
            ConsulError.NodeNameReserved => $"the name of {item} is reserved by a live node with another ID",
            ConsulError.StaleIndex => $"failed to {action} {item}, index is stale",
            _ => $"{item} doesn't exist",
        };
    }

    private static string Describe(ConsulKvOp op, ConsulFailure failure, string session)
    {
        var key = $"key \"{Encoding.UTF8.GetString(op.Key.Span)}\"";
        var holder = ConsulIds.FormatSession(failure.Found);
        return (failure.Error, op.Verb) switch
        {
            (ConsulError.PermissionDenied, _) => "Permission denied",
            (ConsulError.KeyMissing, ConsulVerb.CheckIndex) => $"failed to check index, {key} doesn't exist",
            (ConsulError.KeyMissing, ConsulVerb.CheckSession) => $"failed to check session, {key} doesn't exist",
            (ConsulError.KeyMissing, _) => $"{key} doesn't exist",
            (ConsulError.KeyExists, _) => $"{key} exists",
            (ConsulError.StaleIndex, ConsulVerb.CheckIndex) =>
                $"failed index check for {key}, current modify index {failure.Found} != {op.Index}",
            (ConsulError.StaleIndex, ConsulVerb.DeleteCas) => $"failed to delete {key}, index is stale",
            (ConsulError.StaleIndex, _) => $"failed to set {key}, index is stale",
            (ConsulError.OtherSession, _) =>
                $"failed session check for {key}, current session \"{holder}\" != \"{session}\"",
            (ConsulError.LockHeld, _) => $"failed to lock {key}, lock is already held",
            (ConsulError.NotHolder, _) => $"failed to unlock {key}, lock isn't held, or is held by another session",
            _ => $"invalid session \"{session}\"",
        };
    }
}
