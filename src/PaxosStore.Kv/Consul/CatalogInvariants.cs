using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using static PaxosStore.Kv.Consul.CatalogKeys;

namespace PaxosStore.Kv.Consul;

/// <summary>
/// Checks that the records of a restore have the indexes and leases that <see cref="CatalogEdit"/> relies on.
/// </summary>
internal sealed class CatalogInvariants(MvccReader reader, IReadOnlyDictionary<long, KeyLease> leases)
{
    private const int NumberedKeyBytes = 10;

    private long _indexKeys;
    private long _expectedIndexKeys;

    /// <summary>Whether each index key that <see cref="Holds"/> has seen belongs to a record.</summary>
    public bool IndexesMatch => _indexKeys == _expectedIndexKeys;

    public bool IsSession(long lease) => Exists(Session(lease));

    /// <summary>Returns whether a live record stands at its own key, with its index keys and its lease.</summary>
    /// <exception cref="FormatException">The record cannot be decoded.</exception>
    public bool Holds(KeyVersion record)
    {
        var lease = record.Lease == 0 ? null : leases[record.Lease];
        if (record.Key.Length < 2 || lease is { Ending: not LeaseEnding.Catalog })
        {
            return false;
        }

        return record.Key[1] switch
        {
            Sessions => Holds(record, Decode(record, CatalogSession.Read)),
            Queries => Holds(record, Decode(record, PreparedQuery.Read)),
            Checks => Holds(record, Decode(record, CatalogCheck.Read), lease),
            Tokens => Holds(record, Decode(record, AclToken.Read), lease),
            Runners => record.Key.Length == NumberedKeyBytes && lease is { Keys.Count: 1 },
            Delays => lease is not null && !IsSession(lease.Id),
            _ => lease is null && HoldsWithoutLease(record),
        };
    }

    private static T Decode<T>(KeyVersion record, ByteReader.Item<T> read)
    {
        var bytes = new ByteReader(record.Value.Read()) { MaxItems = RestoreOffer.MaxItems };
        return read(ref bytes);
    }

    private bool Holds(KeyVersion record, CatalogSession session) =>
        session.Id != 0 && record.Lease == session.Id && IsAt(record, Session(session.Id), session.Bindings);

    private bool Holds(KeyVersion record, PreparedQuery query) =>
        record.Lease == query.Session
        && (query.Session == 0 || IsSession(query.Session))
        && IsAt(record, query.Key, query.NameKey);

    private bool Holds(KeyVersion record, CatalogCheck check, KeyLease? lease) =>
        (lease is null || (lease.Keys.Count == 1 && CatalogEdit.LimitOf(check) > TimeSpan.Zero))
        && (check.ServiceId.Length == 0 || Exists(Of(Services, check.Node, check.ServiceId)))
        && IsAt(record, Of(Checks, check.Node, check.Id), Of(ServiceChecks, check.Node, check.ServiceId, check.Id));

    private bool Holds(KeyVersion record, AclToken token, KeyLease? lease) =>
        (token.Lifetime is null ? lease is null : lease is { Keys.Count: 1 }) && Holds(record, token);

    private bool Holds(KeyVersion record, IAclRecord acl) => IsAt(record, acl.Key, acl.IndexKeys);

    private bool HoldsWithoutLease(KeyVersion record)
    {
        switch (record.Key[1])
        {
            case Nodes:
                var node = Decode(record, CatalogNode.Read);
                return IsAt(record, Of(Nodes, node.Name), node.IndexKeys);
            case Services:
                var service = Decode(record, CatalogService.Read);
                var instance = Of(Instances, service.Name, service.Node, service.Id);
                return IsAt(record, Of(Services, service.Node, service.Id), instance);
            case AuthMethods:
                return Holds(record, Decode(record, AclAuthMethod.Read));
            case BindingRules:
                return Holds(record, Decode(record, AclBindingRule.Read));
            case Policies:
                return Holds(record, Decode(record, AclPolicy.Read));
            case Roles:
                return Holds(record, Decode(record, AclRole.Read));
            case Profiles:
                return Holds(record, Decode(record, AclProfile.Read));
            case Events:
                Decode(record, CatalogEvent.Read);
                return record.Key.Length == NumberedKeyBytes;
            case MinSessionTtl:
                return record.Value.Length == sizeof(long);
            case Suspicions:
                return record.Value.Length == sizeof(long) && Exists([record.Key[0], Checks, .. record.Key.AsSpan(2)]);
            case Instances or Addresses or ServiceChecks or Bindings or QueryNames or QueryTemplates:
            case NodeIds or Expiries or Links or AclNames:
                _indexKeys++;
                return true;
            default:
                return record.Key[1] is Markers or Bootstrap;
        }
    }

    private bool IsAt(KeyVersion record, byte[] key, params IEnumerable<byte[]> indexKeys)
    {
        foreach (var indexKey in indexKeys)
        {
            _expectedIndexKeys++;
            if (!Exists(indexKey))
            {
                return false;
            }
        }

        return key.AsSpan().SequenceEqual(record.Key);
    }

    private bool Exists(byte[] key) => KeyTree.Find(reader.Root, key) is { IsTombstone: false };
}
