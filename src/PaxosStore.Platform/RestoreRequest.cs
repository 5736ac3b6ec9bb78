using System.Text.Json;
using System.Text.Json.Serialization;

namespace PaxosStore.Platform;

/// <summary>The content of <see cref="DataFileNames.Restore"/>: how a member turns the backup into a cluster.</summary>
/// <param name="RevisionBump">The amount to add to the revision; null to follow the clock.</param>
public sealed partial record RestoreRequest(long? RevisionBump)
{
    /// <summary>Gets whether the cluster is a later generation of the backup's store, or else another store.</summary>
    public bool Replaces { get; init; }

    /// <summary>Gets whether the replacement takes effect although the old members object.</summary>
    public bool IsForced { get; init; }

    /// <summary>
    /// Gets where a recovery has left the old data directory, or null for a restore. A recovered member bootstraps
    /// alone, whichever peers its options name.
    /// </summary>
    public string? RecoveredFrom { get; init; }

    /// <summary>
    /// Gets the cluster token of the recovered directory, which overrides the options as it did there.
    /// </summary>
    public string? Token { get; init; }

    /// <summary>Gets the peer URL of the recovered directory. It applies unless the options name one.</summary>
    public string? PeerUrl { get; init; }

    /// <summary>
    /// Gets whether the recovered directory is that of a voter, and could start in its cluster again.
    /// </summary>
    public bool SurvivorVotes { get; init; }

    /// <summary>Gets the last slot of the recovered directory, or null for a restore.</summary>
    public long? SurvivorSlot { get; init; }

    /// <summary>Gets the time after which the member refuses the request, or null.</summary>
    public DateTimeOffset? ExpiresAt { get; init; }

    /// <summary>Gets why the member has refused the request for good, or null.</summary>
    public string? Refusal { get; init; }

    /// <summary>Reads a request.</summary>
    /// <exception cref="FormatException">The text is invalid.</exception>
    public static RestoreRequest Parse(string json)
    {
        try
        {
            return JsonSerializer.Deserialize(json, Json.Default.RestoreRequest) is { RevisionBump: not < 0 } request
                ? request
                : throw new FormatException("the request is empty, or its revision bump is negative");
        }
        catch (JsonException e)
        {
            throw new FormatException(e.Message, e);
        }
    }

    /// <summary>
    /// Returns the request with its expiry: an hour for a recovery, and a day for a replacing restore, which may wait
    /// for several hosts. A copy fences nobody, and never expires.
    /// </summary>
    /// <remarks>
    /// An operator prepares a recovery, the majority returns, and the directory is forgotten. Months later all hosts
    /// boot together. No old member answers in time, so the recovery would start, and fence the cluster.
    /// </remarks>
    public RestoreRequest PreparedAt(DateTimeOffset now) =>
        Replaces ? this with { ExpiresAt = now.AddHours(RecoveredFrom is null ? 24 : 1) } : this;

    /// <summary>Returns the text of the file.</summary>
    public string ToJson() => JsonSerializer.Serialize(this, Json.Default.RestoreRequest);

    [JsonSourceGenerationOptions(
        PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
        RespectRequiredConstructorParameters = true
    )]
    [JsonSerializable(typeof(RestoreRequest))]
    private sealed partial class Json : JsonSerializerContext;
}
