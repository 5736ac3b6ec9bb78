using Etcdserverpb;
using Google.Protobuf;
using V3Electionpb;
using V3Lockpb;

namespace PaxosStore.Testing.Differential;

/// <summary>
/// Generates random Lock and Election requests. Each queue holds one lease at a time, so that no request blocks.
/// Separate scenarios cover blocked requests.
/// </summary>
internal sealed class RecipeOperations(Random random, GeneratorState state)
{
    private const int Names = 3;
    private const long UnknownLease = 777_777;

    private readonly long[] _holders = new long[2 * Names];
    private readonly LeaderKey?[] _leaders = new LeaderKey?[Names];

    internal Operation Next() =>
        random.Next(12) switch
        {
            < 3 => Lock(),
            < 5 => Unlock(),
            < 8 => Campaign(),
            < 9 => Proclaim(),
            < 11 => Leader(),
            _ => Resign(),
        };

    private static ByteString Bytes(string text) => ByteString.CopyFromUtf8(text);

    /// <summary>
    /// Writes an entry again, if it exists. Unlike etcd, PaxosStore would do that for a repeated call (see
    /// <c>docs/reference/etcd.md</c>), and all later revisions would differ.
    /// </summary>
    private static async Task TouchAsync(EtcdClient client, ByteString name, long lease)
    {
        var key = Bytes($"{name.ToStringUtf8()}/{lease:x}");
        if ((await client.Kv.RangeAsync(new RangeRequest { Key = key })).Kvs is [{ Version: 1 } entry])
        {
            await client.Kv.PutAsync(
                new PutRequest
                {
                    Key = key,
                    Value = entry.Value,
                    Lease = entry.Lease,
                }
            );
        }
    }

    private Operation Lock()
    {
        var name = random.Next(Names);
        var request = new LockRequest { Name = Bytes($"lock{name}"), Lease = Holder(name) };
        return new Operation("Lock", request, async (c, _) =>
        {
            await TouchAsync(c, request.Name, request.Lease);
            return await c.Lock.LockAsync(request);
        });
    }

    private Operation Unlock()
    {
        var name = random.Next(Names);
        var request = new UnlockRequest
        {
            Key = random.Next(6) == 0 ? ByteString.Empty : Bytes($"lock{name}/{_holders[name]:x}"),
        };
        if (!request.Key.IsEmpty)
        {
            _holders[name] = 0;
        }

        return new Operation("Unlock", request, async (c, _) => await c.Lock.UnlockAsync(request));
    }

    private Operation Campaign()
    {
        var name = random.Next(Names);
        var request = new CampaignRequest
        {
            Name = Bytes($"vote{name}"),
            Lease = Holder(Names + name),
            Value = Bytes($"v{random.Next(3)}"),
        };
        return new Operation("Campaign", request, async (c, side) =>
        {
            await TouchAsync(c, request.Name, request.Lease);
            var reply = await c.Election.CampaignAsync(request);
            if (side == Side.Reference)
            {
                _leaders[name] = reply.Leader;
            }

            return reply;
        });
    }

    private Operation Proclaim()
    {
        var request = new ProclaimRequest { Leader = AnyLeader(), Value = Bytes($"p{random.Next(3)}") };
        return new Operation("Proclaim", request, async (c, _) => await c.Election.ProclaimAsync(request));
    }

    private Operation Leader()
    {
        var request = new LeaderRequest { Name = Bytes($"vote{random.Next(Names)}") };
        return new Operation("Leader", request, async (c, _) => await c.Election.LeaderAsync(request));
    }

    private Operation Resign()
    {
        var name = random.Next(Names);
        var request = new ResignRequest { Leader = _leaders[name] };
        if (_leaders[name] is not null)
        {
            _leaders[name] = null;
            _holders[Names + name] = 0;
        }

        return new Operation("Resign", request, async (c, _) => await c.Election.ResignAsync(request));
    }

    private LeaderKey? AnyLeader()
    {
        if (_leaders[random.Next(Names)]?.Clone() is not { } leader)
        {
            return null;
        }

        if (random.Next(4) == 0)
        {
            leader.Rev++;
        }

        return leader;
    }

    // Returns the lease that is in the queue, or a new lease if the queue is empty.
    private long Holder(int queue)
    {
        if (random.Next(8) == 0)
        {
            return UnknownLease;
        }

        if (_holders[queue] == 0 && state.Leases.Count > 0)
        {
            _holders[queue] = state.Leases[random.Next(state.Leases.Count)];
        }

        return _holders[queue] == 0 ? UnknownLease : _holders[queue];
    }
}
