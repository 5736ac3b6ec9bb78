using System.Collections.Immutable;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Consul;

/// <summary>An operation on a node, a service or a check.</summary>
/// <param name="Verb">Set, CAS, delete or delete-CAS. Any other verb is a read.</param>
/// <param name="Index">The expected mod revision.</param>
/// <param name="Item">The record to write. Reads and deletes use only its node and ID.</param>
public sealed record CatalogOp(ConsulVerb Verb, long Index, CatalogItem Item) : ConsulOp(Verb)
{
    internal override bool Puts => Verb is ConsulVerb.Set or ConsulVerb.Cas;

    private bool Deletes => Verb is ConsulVerb.Delete or ConsulVerb.DeleteCas;

    internal static CatalogOp Read(ref ByteReader reader) =>
        new(reader.Enum<ConsulVerb>(), reader.Signed(), CatalogItem.ReadAny(ref reader));

    internal override void Write(ByteWriter writer) => Item.WriteAny(writer.Byte((byte)Verb).Signed(Index));

    /// <summary>
    /// Deleting a missing record, or setting a check of a missing service, needs no permission and writes nothing.
    /// </summary>
    internal override bool MayWrite(CatalogEdit edit) =>
        Item switch
        {
            CatalogCheck { ServiceId.Length: > 0 } check when Puts => edit.Service(check.Node, check.ServiceId)
                is not null,
            CatalogService or CatalogCheck when Deletes => Find(edit) is not null,
            _ => Puts || Deletes,
        };

    internal override bool IsDenied(CatalogEdit edit, in Authorizer caller) =>
        (Puts || Deletes) && !MayChange(new CatalogRights(edit, caller));

    internal override ConsulFailure? Run(
        CatalogEdit edit,
        in Authorizer caller,
        ImmutableArray<TxnEntry>.Builder entries
    )
    {
        var rights = new CatalogRights(edit, caller);
        var existing = Find(edit);
        if (IsDenied(edit, caller))
        {
            return Failure(ConsulError.PermissionDenied);
        }

        if (Verb == ConsulVerb.Cas && Index != (existing?.ModRevision ?? 0))
        {
            return Failure(ConsulError.StaleIndex);
        }

        if (Verb == ConsulVerb.DeleteCas && Index != existing?.ModRevision)
        {
            return Failure(ConsulError.StaleIndex);
        }

        if (Deletes)
        {
            Delete(edit);
            return null;
        }

        if (Puts && Put(edit) is { } error)
        {
            return Failure(error);
        }

        if (Find(edit) is not { } entry)
        {
            return Failure(ConsulError.KeyMissing);
        }

        if (MayRead(rights, entry.Item))
        {
            entries.Add(entry);
        }

        return null;
    }

    private CatalogEntry? Find(CatalogEdit edit)
    {
        (CatalogItem? item, var key) = Item switch
        {
            CatalogService service => (
                (CatalogItem?)edit.Service(service.Node, service.Id),
                CatalogKeys.Of(CatalogKeys.Services, service.Node, service.Id)
            ),
            CatalogCheck check => (
                edit.Check(check.Node, check.Id),
                CatalogKeys.Of(CatalogKeys.Checks, check.Node, check.Id)
            ),
            _ => (edit.Node(Item.NodeName), CatalogKeys.Of(CatalogKeys.Nodes, Item.NodeName)),
        };
        var (create, mod) = edit.Keys.Revisions(key);
        return item is null ? null : new CatalogEntry(create, mod, item);
    }

    private ConsulError? Put(CatalogEdit edit)
    {
        if (Item is CatalogNode node)
        {
            if (edit.IsNameReserved(node))
            {
                return ConsulError.NodeNameReserved;
            }

            edit.Put(node);
        }
        else if (edit.Node(Item.NodeName) is null)
        {
            return ConsulError.NodeMissing;
        }
        else if (Item is CatalogService service)
        {
            edit.Put(service);
        }
        else if (Item is CatalogCheck check)
        {
            var name = check.ServiceId.Length == 0 ? "" : edit.Service(check.Node, check.ServiceId)?.Name;
            if (name is null)
            {
                return ConsulError.ServiceMissing;
            }

            edit.Register(check with { ServiceName = name });
        }

        return null;
    }

    private void Delete(CatalogEdit edit)
    {
        if (Item is CatalogService service)
        {
            edit.RemoveService(service.Node, service.Id);
        }
        else if (Item is CatalogCheck check)
        {
            edit.RemoveCheck(check.Node, check.Id);
        }
        else
        {
            edit.RemoveNode(Item.NodeName);
        }
    }

    private bool MayChange(CatalogRights rights) =>
        Item switch
        {
            CatalogService service => Puts ? rights.Put(service) : rights.ChangeService(service.Node, service.Id),
            CatalogCheck check => Puts ? rights.Put(check) : rights.ChangeCheck(check.Node, check.Id),
            _ => rights.Write(AclResource.Node, Item.NodeName) && (!Puts || rights.Rename((CatalogNode)Item)),
        };

    private static bool MayRead(CatalogRights rights, CatalogItem item) =>
        item switch
        {
            CatalogService service => rights.Read(AclResource.Service, service.Name),
            CatalogCheck { ServiceId.Length: > 0 } check => rights.Read(AclResource.Service, check.ServiceName),
            _ => rights.Read(AclResource.Node, item.NodeName),
        };
}
