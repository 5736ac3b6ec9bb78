using Google.Protobuf;
using Google.Protobuf.WellKnownTypes;
using Grpc.Core;

namespace PaxosStore.Api.Consul.Checks;

/// <summary>Calls the standard health-checking service of gRPC.</summary>
internal static class GrpcHealth
{
    // The request and the reply each have one field, with the number 1. So protobuf's wrapper types encode them, and
    // this project needs no generated code.
    private static readonly Method<StringValue, Int32Value> Check = new(
        MethodType.Unary,
        "grpc.health.v1.Health",
        "Check",
        Marshallers.Create<StringValue>(MessageExtensions.ToByteArray, StringValue.Parser.ParseFrom),
        Marshallers.Create<Int32Value>(MessageExtensions.ToByteArray, Int32Value.Parser.ParseFrom)
    );

    public enum Status
    {
        Unknown = 0,
        Serving = 1,
        NotServing = 2,
        ServiceUnknown = 3,
    }

    public static async Task<Status> CheckAsync(ChannelBase channel, string service, CancellationToken cancellation)
    {
        var options = new CallOptions(cancellationToken: cancellation);
        var request = new StringValue { Value = service };
        var reply = await channel.CreateCallInvoker().AsyncUnaryCall(Check, host: null, options, request);
        return (Status)reply.Value;
    }
}
