using System.Text;
using Etcdserverpb;
using Google.Protobuf;
using CompareResult = Etcdserverpb.Compare.Types.CompareResult;
using CompareTarget = Etcdserverpb.Compare.Types.CompareTarget;
using SortOrder = Etcdserverpb.RangeRequest.Types.SortOrder;
using SortTarget = Etcdserverpb.RangeRequest.Types.SortTarget;

namespace PaxosStore.Testing.Differential;

/// <summary>
/// Generates random requests of the KV service, most of them valid. They use few keys and values, so that they affect
/// each other.
/// </summary>
internal sealed class KvGenerator(Random random, GeneratorState state)
{
    private static readonly ByteString Zero = ByteString.CopyFrom(0);
    private static readonly string[] Stems = ["a", "a/b", "b", "c/", "k"];

    internal RangeRequest Range(bool insideTxn = false)
    {
        var request = new RangeRequest
        {
            Key = Key(),
            RangeEnd = End(),
            Serializable = Chance(20),
        };
        if (Chance(30))
        {
            request.Limit = random.Next(0, 6);
        }

        if (Chance(25))
        {
            request.Revision = AnyRevision();
        }

        if (Chance(35))
        {
            request.SortOrder = (SortOrder)random.Next(0, 3);
        }

        if (Chance(35))
        {
            request.SortTarget = (SortTarget)random.Next(0, 5);
        }

        if (Chance(15))
        {
            request.KeysOnly = true;
        }

        if (Chance(10))
        {
            request.CountOnly = true;
        }

        if (Chance(10))
        {
            request.MinModRevision = AnyRevision();
        }

        if (Chance(10))
        {
            request.MaxModRevision = AnyRevision();
        }

        if (Chance(10))
        {
            request.MinCreateRevision = AnyRevision();
        }

        if (Chance(10))
        {
            request.MaxCreateRevision = AnyRevision();
        }

        if (!insideTxn && Chance(1))
        {
            request.Limit = -1;
        }

        return request;
    }

    internal PutRequest Put()
    {
        var request = new PutRequest
        {
            Key = Key(),
            Value = PickValue(),
            PrevKv = Chance(30),
        };
        if (Chance(15))
        {
            request.Lease = PickLease();
        }

        if (Chance(8))
        {
            request.IgnoreValue = true;
            if (!Chance(10))
            {
                request.Value = ByteString.Empty;
            }
        }

        if (Chance(8))
        {
            request.IgnoreLease = true;
            if (!Chance(10))
            {
                request.Lease = 0;
            }
        }

        return request;
    }

    internal DeleteRangeRequest Delete() =>
        new()
        {
            Key = Key(),
            RangeEnd = Chance(50) ? ByteString.Empty : End(),
            PrevKv = Chance(40),
        };

    /// <summary>
    /// Returns a transaction. Its puts mostly use different keys, because the duplicate-key rule would refuse nearly
    /// all transactions otherwise.
    /// </summary>
    internal TxnRequest Txn(int depth = 0)
    {
        var request = new TxnRequest();
        for (var n = random.Next(0, 4); n > 0; n--)
        {
            request.Compare.Add(GenerateCondition());
        }

        for (var n = random.Next(0, 4); n > 0; n--)
        {
            request.Success.Add(GenerateOp(depth));
        }

        for (var n = random.Next(0, 4); n > 0; n--)
        {
            request.Failure.Add(GenerateOp(depth));
        }

        if (depth == 0 && random.Next(300) == 0)
        {
            for (var n = 0; n < 129; n++)
            {
                request.Success.Add(new RequestOp { RequestRange = new RangeRequest { Key = Zero } });
            }
        }

        KnownDifferences.ClearIgnoreFlagsAfterDelete(state, request);
        return request;
    }

    internal CompactionRequest Compact() =>
        new()
        {
            Revision = random.Next(10) switch
            {
                0 => state.Revision + 1 + random.Next(5),
                1 => state.CompactRevision - random.Next(2),
                2 => state.Revision,
                _ => Math.Max(state.CompactRevision + 1, state.Revision - random.Next(1, 400)),
            },
            Physical = Chance(50),
        };

    internal ByteString Key()
    {
        var kind = random.Next(200);
        return kind switch
        {
            0 => ByteString.Empty,
            1 => Zero,
            2 => ByteString.CopyFrom(0xff),
            3 => ByteString.CopyFrom(0xff, 0xff, 0x01),
            _ => ByteString.CopyFromUtf8(Stems[random.Next(Stems.Length)] + random.Next(0, 8)),
        };
    }

    internal ByteString End() =>
        random.Next(10) switch
        {
            < 4 => ByteString.Empty,
            < 6 => Zero,
            < 8 => ByteString.CopyFromUtf8(Stems[random.Next(Stems.Length)] + "9"),
            _ => ByteString.CopyFrom(Encoding.UTF8.GetBytes("l")),
        };

    /// <summary>Returns a compacted, old, current or future revision.</summary>
    internal long AnyRevision() =>
        random.Next(20) switch
        {
            0 => 0,
            1 => state.Revision + random.Next(1, 4),
            2 => Math.Max(1, state.CompactRevision - 1),
            3 => Math.Max(1, state.CompactRevision),
            _ => Math.Max(1, state.Revision - random.Next(0, 60)),
        };

    internal bool Chance(int percent) => random.Next(100) < percent;

    private ByteString PickValue() =>
        random.Next(40) switch
        {
            0 => ByteString.Empty,
            1 => ByteString.CopyFrom(new byte[random.Next(1, 20_000)]),
            _ => ByteString.CopyFromUtf8("v" + random.Next(0, 6)),
        };

    private long PickLease() =>
        Chance(5) || state.Leases.Count == 0 ? 999_999 : state.Leases[random.Next(state.Leases.Count)];

    private Compare GenerateCondition()
    {
        var compare = new Compare
        {
            Key = Key(),
            Result = (CompareResult)random.Next(0, 4),
            Target = (CompareTarget)random.Next(0, 5),
        };
        if (Chance(20))
        {
            compare.RangeEnd = End();
        }

        var operand = Chance(3) ? (CompareTarget)random.Next(0, 5) : compare.Target;
        switch (operand)
        {
            case CompareTarget.Version:
                compare.Version = random.Next(0, 4);
                break;
            case CompareTarget.Create:
                compare.CreateRevision = Chance(50) ? 0 : AnyRevision();
                break;
            case CompareTarget.Mod:
                compare.ModRevision = Chance(50) ? 0 : AnyRevision();
                break;
            case CompareTarget.Value:
                compare.Value = PickValue();
                break;
            default:
                compare.Lease = Chance(50) ? 0 : PickLease();
                break;
        }

        return compare;
    }

    private RequestOp GenerateOp(int depth) =>
        random.Next(depth < 3 ? 40 : 34) switch
        {
            < 12 => new RequestOp { RequestRange = Range(insideTxn: true) },
            < 27 => new RequestOp { RequestPut = Put() },
            < 33 => new RequestOp { RequestDeleteRange = Delete() },
            33 => new RequestOp(),
            _ => new RequestOp { RequestTxn = Txn(depth + 1) },
        };
}
