using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Downing;

/// <summary>Keeps the roster of one cluster and the answers to its roll call as JSON under a prefix.</summary>
internal sealed class RosterStore(IPaxosStoreClient client, string prefix)
{
    private readonly string _answerPrefix = $"{prefix}answers/";

    public string Key { get; } = $"{prefix}roster";

    public async Task<Reading> ReadAsync(bool withAnswers, CancellationToken cancellationToken)
    {
        var read = Transaction.Of(Operation.Get(Key));
        read = withAnswers ? read.Then(Operation.Get(KeyRange.Prefix(_answerPrefix))) : read;
        var result = await client.CommitAsync(read, cancellationToken).ConfigureAwait(false);
        var ranges = result.Results.Cast<RangeResult>().ToArray();
        if (ranges[0].Entries is not [var stored])
        {
            return new Reading(Roster.Empty, [], Condition.Missing(Key));
        }

        // The condition compares the value and not the revision. After a restore, a different roster could have the
        // same revision, and a decision based on the old roster would overwrite it.
        var answers = withAnswers ? ranges[1].Entries : [];
        return new Reading(
            Parse(stored, DowningJson.Default.Roster),
            [.. answers.Select(entry => Parse(entry, DowningJson.Default.Answer))],
            Condition.Value(Key, stored.Value)
        );
    }

    /// <summary>Carries out the write of a plan. Returns false if it has none, or if the roster has changed.</summary>
    public async Task<bool> TryWriteAsync(Reading reading, Plan plan, CancellationToken cancellationToken)
    {
        Operation[] operations = plan switch
        {
            { Roster: { } roster } =>
            [
                Operation.Put(Key, Bytes.Json(roster, DowningJson.Default.Roster)),
                Operation.Delete(KeyRange.Prefix(_answerPrefix)),
            ],
            { Answer: { } answer } =>
            [
                Operation.Put(_answerPrefix + answer.Node, Bytes.Json(answer, DowningJson.Default.Answer)),
            ],
            _ => [],
        };
        if (operations.Length == 0)
        {
            return false;
        }

        var write = Transaction.If(reading.IsUnchanged).Then(operations);
        return (await client.CommitAsync(write, cancellationToken).ConfigureAwait(false)).Succeeded;
    }

    private static T Parse<T>(Entry entry, JsonTypeInfo<T> type)
    {
        try
        {
            return entry.Value.ReadJson(type) ?? throw new JsonException("It is null.");
        }
        catch (JsonException e)
        {
            throw new InvalidDataException($"The downing provider did not write the key {entry.Key}. Delete it.", e);
        }
    }
}

/// <summary>The contents of the store at one revision, and the condition that the roster is still the same.</summary>
internal sealed record Reading(Roster Roster, IReadOnlyList<Answer> Answers, Condition IsUnchanged);

[JsonSerializable(typeof(Roster))]
[JsonSerializable(typeof(Answer))]
internal sealed partial class DowningJson : JsonSerializerContext;
