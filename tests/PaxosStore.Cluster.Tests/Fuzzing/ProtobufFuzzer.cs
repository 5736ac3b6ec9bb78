using Google.Protobuf;
using Google.Protobuf.Reflection;
using Grpc.Core;
using Grpc.Net.Client;

namespace PaxosStore.Cluster.Tests.Fuzzing;

/// <summary>Calls every gRPC method with correct framing and valid or malformed messages.</summary>
internal sealed class ProtobufFuzzer(FuzzTarget fuzzTarget) : Fuzzer
{
    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan BlockingCallTimeout = TimeSpan.FromMilliseconds(30);
    private static readonly Marshaller<byte[]> Raw = Marshallers.Create(bytes => bytes, bytes => bytes);
    private static readonly byte[][] Tokens =
    [
        [0x0A, 0xFF, 0xFF, 0xFF, 0xFF, 0x07],
        [0x0B],
        [0x0C],
        [0xF8, 0x3F, 0x2A],
        [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 1],
        [0x12, 0x80, 0x01],
    ];

    private readonly GrpcChannel _channel = GrpcChannel.ForAddress(
        fuzzTarget.Member.ClientUrl,
        new GrpcChannelOptions { MaxReceiveMessageSize = null }
    );

    public override void Dispose()
    {
        _channel.Dispose();
        base.Dispose();
    }

    public override async Task<string?> AttackAsync(Random random)
    {
        var method = RandomMessages.Methods[random.Next(RandomMessages.Methods.Count)];
        var mayBlock = RandomMessages.MayBlock(method);
        using var limit = new CancellationTokenSource(mayBlock ? BlockingCallTimeout : MaxWait);
        try
        {
            if (method.IsClientStreaming || method.IsServerStreaming)
            {
                await StreamAsync(method, random, limit.Token);
            }
            else
            {
                await _channel
                    .CreateCallInvoker()
                    .AsyncUnaryCall(
                        Call(method, MethodType.Unary),
                        null,
                        Options(method, limit.Token),
                        Bytes(method, random)
                    );
            }
        }
        catch (RpcException)
        {
            // An error status is acceptable. The test looks for internal errors in the member's log.
        }

        return mayBlock ? null : method.FullName;
    }

    private async Task StreamAsync(MethodDescriptor method, Random random, CancellationToken end)
    {
        using var call = _channel
            .CreateCallInvoker()
            .AsyncDuplexStreamingCall(Call(method, MethodType.DuplexStreaming), null, Options(method, end));
        for (var n = random.Next(1, 6); n > 0; n--)
        {
            await call.RequestStream.WriteAsync(Bytes(method, random), end);
        }

        if (random.Next(2) == 0)
        {
            await call.RequestStream.CompleteAsync();
        }

        while (await call.ResponseStream.MoveNext(CancellationToken.None)) { }
    }

    private CallOptions Options(MethodDescriptor method, CancellationToken end) =>
        new(
            fuzzTarget.AttackerToken(method) is { } token ? new Metadata { { "token", token } } : null,
            cancellationToken: end
        );

    private static Method<byte[], byte[]> Call(MethodDescriptor method, MethodType type) =>
        new(type, method.Service.FullName, method.Name, Raw, Raw);

    private static byte[] Bytes(MethodDescriptor method, Random random) =>
        Mutator.Mutate(
            RandomMessages.Create(method.InputType, random).ToByteArray(),
            random,
            RandomMessages.MaxMutations(method),
            Tokens
        );
}
