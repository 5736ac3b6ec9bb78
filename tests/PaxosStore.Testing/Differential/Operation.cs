using Etcdserverpb;
using Google.Protobuf;
using Grpc.Core;

namespace PaxosStore.Testing.Differential;

/// <summary>The two servers of a comparison.</summary>
public enum Side
{
    /// <summary>The server whose replies are the expected results.</summary>
    Reference,

    /// <summary>The server under test.</summary>
    Tested,
}

/// <summary>One request for both servers.</summary>
/// <param name="Name">The name of the operation.</param>
/// <param name="Request">The request, for the report.</param>
/// <param name="Call">Sends the request.</param>
/// <param name="Normalize">Removes the parts of a reply that etcd does not guarantee.</param>
internal sealed record Operation(
    string Name,
    IMessage Request,
    Func<EtcdClient, Side, Task<IMessage>> Call,
    Action<IMessage>? Normalize = null
)
{
    /// <summary>Gets the service name under which the report counts the operation.</summary>
    internal string Service =>
        Request switch
        {
            _ when Request.Descriptor.File.Package is "v3lockpb" or "v3electionpb" => "Lock/Election",
            _ when Request.Descriptor.Name.StartsWith("Auth", StringComparison.Ordinal) => "Auth",
            _ when Request.Descriptor.Name.StartsWith("Lease", StringComparison.Ordinal) => "Lease",
            TxnRequest => "Txn",
            CompactionRequest => "Compact",
            _ => "KV",
        };

    /// <summary>
    /// Sends the request to both servers, and reports a difference. Returns the reference's reply, or null for an
    /// error.
    /// </summary>
    internal async Task<IMessage?> CompareAsync(
        EtcdClient reference,
        EtcdClient tested,
        GeneratorState state,
        Report report
    )
    {
        var expected = await Outcome.OfAsync(this, reference, Side.Reference);
        if (expected.IsBroken)
        {
            report.SetReferenceLost(Name, Request, expected.Text);
            return null;
        }

        var actual = await Outcome.OfAsync(this, tested, Side.Tested);
        var method = Name.Split(' ')[0];
        report.Count(expected.Reply is null ? $"{method} → {expected.Code} {expected.Text}" : method);
        if (expected.Code != actual.Code || expected.Text != actual.Text)
        {
            report.AddDifference(Name, Request, expected.ToString(), actual.ToString());
        }
        else if (expected.Reply is not null && actual.Reply is not null)
        {
            report.Compare(Name, Request, expected.Reply, actual.Reply);
        }

        var header = expected.Reply?.Descriptor.FindFieldByName("header")?.Accessor.GetValue(expected.Reply);
        state.Revision = Math.Max(state.Revision, (header as ResponseHeader)?.Revision ?? 0);
        return expected.Reply;
    }
}

/// <summary>The outcome of a request: a normalized reply, or an error.</summary>
internal sealed record Outcome(StatusCode Code, string Text, IMessage? Reply)
{
    /// <summary>Gets a value indicating whether the error is a client-side connection failure.</summary>
    internal bool IsBroken { get; private init; }

    internal static async Task<Outcome> OfAsync(Operation operation, EtcdClient client, Side side)
    {
        try
        {
            var reply = await operation.Call(client, side);
            ReplyNormalizer.Headers(reply);
            operation.Normalize?.Invoke(reply);
            return new Outcome(StatusCode.OK, "", reply);
        }
        catch (RpcException e)
        {
            return new Outcome(e.StatusCode, e.Status.Detail, null) { IsBroken = e.Status.DebugException is not null };
        }
    }
}

/// <summary>The parts of the servers' state that the generators need for valid requests.</summary>
internal sealed class GeneratorState(Report report)
{
    /// <summary>Counts an intended difference.</summary>
    internal void CountKnownDifference(string exception) => report.CountKnownDifference(exception);

    internal long Revision { get; set; } = 1;

    internal long CompactRevision { get; set; }

    internal List<long> Leases { get; } = [];

    internal long NextLease { get; set; } = 1000;
}
