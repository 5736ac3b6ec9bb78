using PaxosStore.Testing.History;
using PaxosStore.Testing.Load;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>Performs and records random reads, puts and compare-and-sets through one client.</summary>
internal sealed class RegisterWorker(IRegisterClient client, HistoryRecorder recorder, Random random)
{
    private int _id = RecordingClient.NextClientId();

    /// <summary>Performs a put, a read, or a read and a compare-and-set. Returns the last outcome.</summary>
    public async Task<Outcome> StepAsync(string key)
    {
        var choice = random.Next(10);
        if (choice < 3)
        {
            return await PerformAsync(OperationKind.Put, key, expected: null, async draft =>
                draft with
                {
                    Revision = await client.PutAsync(key, draft.Value!),
                }
            );
        }

        var reading = default(Reading);
        var outcome = await PerformAsync(OperationKind.Get, key, expected: null, async draft =>
        {
            reading = await client.GetAsync(key);
            return draft with { Seen = reading.Value, Revision = reading.Revision };
        });
        return outcome == Outcome.Ok && choice < 7
            ? await PerformAsync(OperationKind.CompareAndSet, key, reading.Value, draft => SwapAsync(draft, reading))
            : outcome;
    }

    /// <summary>
    /// Performs a compare-and-set. Consul and ZooKeeper do not return the value that made it fail, so a read follows.
    /// Values are unique, so that read must not return the expected one.
    /// </summary>
    private async Task<Operation> SwapAsync(Operation draft, Reading expected)
    {
        if (await client.CompareAndSetAsync(draft.Key, expected, draft.Value!) is { } revision)
        {
            return draft with { Succeeded = true, Revision = revision };
        }

        Reading current;
        try
        {
            current = await client.GetAsync(draft.Key);
        }
        catch (Exception e) when (ClientErrors.OutcomeOf(e) is not null)
        {
            throw new NotAppliedException("the comparison failed, and so did the read after it", e);
        }

        // Unlike a value, absence can recur.
        return expected.Value is null && current.Value is null
            ? throw new NotAppliedException("the key existed, and was deleted again")
            : draft with
            {
                Seen = current.Value,
                Revision = current.Revision,
            };
    }

    private async Task<Outcome> PerformAsync(
        OperationKind kind,
        string key,
        string? expected,
        Func<Operation, Task<Operation>> call
    )
    {
        var operation = new Operation
        {
            Api = client.Kind,
            Client = _id,
            Member = "",
            Kind = kind,
            Key = key,
            Value = kind == OperationKind.Get ? null : RecordingClient.UniqueValue(),
            Expected = expected,
            Call = HistoryRecorder.Now,
            Return = Operation.Never,
            Outcome = Outcome.Info,
        };
        try
        {
            operation = await call(operation) with { Outcome = Outcome.Ok, Return = HistoryRecorder.Now };
        }
        catch (Exception e) when (ClientErrors.OutcomeOf(e) is { } outcome)
        {
            operation = operation with { Outcome = outcome, Error = e.Message };
            _id = outcome == Outcome.Info ? RecordingClient.NextClientId() : _id;
        }

        recorder.Add(operation with { Member = client.Member });
        return operation.Outcome;
    }
}
