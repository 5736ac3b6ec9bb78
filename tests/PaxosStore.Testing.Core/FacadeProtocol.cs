namespace PaxosStore.Testing;

/// <summary>How the black box talks to <c>PaxosStore.Testing.Application</c>: JSON over HTTP, and its log.</summary>
internal static class FacadeProtocol
{
    /// <summary>Takes a <see cref="FacadeCall"/>, and returns a <see cref="FacadeAnswer"/>.</summary>
    public const string CallPath = "/facade";

    /// <summary>Returns the nodes of the Akka cluster, or none until the cluster is at rest.</summary>
    public const string NodesPath = "/nodes";

    /// <summary>Returns the number of nodes that are up and reachable, without asking the store.</summary>
    public const string ReachablePath = "/reachable";

    /// <summary>Returns an array with the node's own name while it is up, and else an empty one.</summary>
    public const string SelfPath = "/self";

    /// <summary>
    /// Takes a <see cref="DiaryCall"/>. With an entity's ID after a slash, it returns that one's events.
    /// </summary>
    public const string DiaryPath = "/diaries";

    public const string DownedLine = "this node was downed, and starts again";

    public const string FencedLine = "the store has refused a write of a former owner";
}

/// <summary>The message that the application sends to a facade actor.</summary>
internal enum FacadeRequest
{
    Get,
    Put,
    CompareAndSet,
    Renew,

    /// <summary>A transaction that deletes the key if it still has the revision.</summary>
    DeleteIf,
}

/// <summary>One request to a facade actor.</summary>
internal sealed record FacadeCall(FacadeRequest Request, string Key, string Value = "", long Revision = 0)
{
    public TimeSpan? TimeToLive { get; init; }

    /// <summary>Gets a number that selects the facade's node among those of the Akka cluster.</summary>
    public int Node { get; init; }

    /// <summary>Gets how long the application waits for the reply.</summary>
    public TimeSpan Timeout { get; init; }
}

/// <summary>The reply of a facade actor. The revision is that of the store.</summary>
internal sealed record FacadeAnswer(bool Succeeded = false, long Revision = 0)
{
    public string? Value { get; init; }

    public long ModRevision { get; init; }

    /// <summary>Gets whether the message went to another node.</summary>
    public bool IsRemote { get; init; }

    /// <summary>Gets why the request has failed, or null.</summary>
    public string? Error { get; init; }

    /// <summary>Gets whether the request may have changed the store although it has failed.</summary>
    public bool MayHaveHappened { get; init; }
}

/// <summary>Asks a persistent entity to store a text.</summary>
internal sealed record DiaryCall(string Id, string Text);

/// <summary>The text is the entity's event of this number. The entity runs on the host of this address.</summary>
internal sealed record DiaryAnswer(long Number, string Host);
