using PaxosStore.Api.Etcd.Translation;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>What a client in this process gets from a unary call.</summary>
/// <param name="Message">The reply in protobuf, unless it has <see cref="Keys"/>.</param>
internal readonly record struct DirectReply(ReadOnlyMemory<byte> Message)
{
    /// <summary>Gets the result of a small range, whose keys and values the client must copy; or null.</summary>
    public RevisionKeys? Keys { get; init; }
}
