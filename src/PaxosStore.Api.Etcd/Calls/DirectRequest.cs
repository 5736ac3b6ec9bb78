using Grpc.Core;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>What a client in this process sends with a unary call.</summary>
/// <param name="Method">The full method name, with a leading slash.</param>
/// <param name="Headers">The client's metadata, or null.</param>
/// <param name="Message">The request in protobuf.</param>
internal sealed record DirectRequest(string Method, Metadata? Headers, byte[] Message)
{
    /// <summary>Gets the barrier for which a linearizable read has waited already, or null.</summary>
    public EarlyBarrier? Barrier { get; init; }

    /// <summary>Gets whether the client takes <see cref="DirectReply.Keys"/>.</summary>
    public bool TakesKeys { get; init; }
}
