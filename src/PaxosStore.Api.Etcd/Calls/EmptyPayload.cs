using System.Buffers;
using Grpc.Core;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>A payload of no bytes, which protobuf parses as a message with default values.</summary>
internal sealed class EmptyPayload : DeserializationContext
{
    private static readonly EmptyPayload Instance = new();

    public override int PayloadLength => 0;

    /// <summary>Returns a factory for the messages of a generated marshaller, which hides its parser.</summary>
    internal static Func<TMessage> FactoryOf<TMessage>(Marshaller<TMessage> marshaller) =>
        () => marshaller.ContextualDeserializer(Instance);

    public override byte[] PayloadAsNewBuffer() => [];

    public override ReadOnlySequence<byte> PayloadAsReadOnlySequence() => ReadOnlySequence<byte>.Empty;
}
