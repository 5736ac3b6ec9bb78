using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Load;

/// <summary>One etcd client of a load, with the values that it knows and the lease that it holds, if any.</summary>
internal sealed class EtcdWorker(RecordingClient client, Random random, TimeSpan limit)
{
    /// <summary>A roll below this selects a linearizable read, a put, a compare-and-set or a delete.</summary>
    public const int BasicRolls = 73;

    /// <summary>The further rolls below this select serializable reads, ranges and lease operations.</summary>
    public const int AllRolls = 100;

    private static long _leases;
    private readonly Dictionary<string, string?> _known = [];
    private long _lease;
    private string _leaseKey = "";

    /// <summary>Performs the operation that <paramref name="roll"/> selects.</summary>
    public async Task<Operation> StepAsync(MemberClient member, string key, int roll)
    {
        var done = await (
            roll switch
            {
                < 25 => client.GetAsync(member, key, limit),
                < 45 => client.PutAsync(member, key, limit),
                < 65 => client.CompareAndSetAsync(member, key, _known.GetValueOrDefault(key), limit),
                < BasicRolls => client.DeleteAsync(member, key, limit),
                < 83 => client.GetAsync(member, key, limit, serializable: true),
                < 88 => client.RangeAsync(
                    member,
                    key[..(key.LastIndexOf('/') + 1)],
                    limit,
                    serializable: random.Next(2) == 0
                ),
                _ => LeaseStepAsync(member),
            }
        );
        if (done.Outcome == Outcome.Ok && done.Key == key)
        {
            _known[key] = done switch
            {
                { Kind: OperationKind.Get } or { Kind: OperationKind.CompareAndSet, Succeeded: false } => done.Seen,
                { Kind: OperationKind.Delete } => null,
                _ => done.Value,
            };
        }

        return done;
    }

    /// <summary>
    /// Grants a lease, attaches keys to it and reads them, keeps the lease alive occasionally, and revokes it or
    /// lets it expire.
    /// </summary>
    private async Task<Operation> LeaseStepAsync(MemberClient member)
    {
        if (_lease == 0)
        {
            var lease = Interlocked.Increment(ref _leases);
            var granted = await client.GrantAsync(member, lease, random.Next(1, 4), limit);
            if (granted.Outcome == Outcome.Ok)
            {
                _lease = lease;
                _leaseKey = $"lease/{lease}/";
            }

            return granted;
        }

        var key = _leaseKey + random.Next(2);
        switch (random.Next(10))
        {
            case < 4:
                return ForgetLeaseIfEnded(await client.PutAsync(member, key, limit, lease: _lease));
            case < 6:
                return await client.GetAsync(member, key, limit);
            case < 8:
                return ForgetLeaseIfEnded(await client.KeepAliveAsync(member, _lease, limit));
            case 8:
                var revoked = await client.RevokeAsync(member, _lease, limit);
                _lease = 0;
                return revoked;
            default:
                var last = await client.GetAsync(member, key, limit);
                _lease = 0;
                return last;
        }
    }

    /// <summary>Forgets a lease that has ended.</summary>
    private Operation ForgetLeaseIfEnded(Operation done)
    {
        if (
            done.Outcome == Outcome.Fail
            || done is { Kind: OperationKind.LeaseKeepAlive, Outcome: Outcome.Ok, Succeeded: false }
        )
        {
            _lease = 0;
        }

        return done;
    }
}
