using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Etcd.Calls;
using PaxosStore.Api.Etcd.Metrics;
using PaxosStore.Api.Etcd.Routing;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>
/// Reading a stream that the client has reset can fail before the call is canceled. The server must not log this as a
/// server error.
/// </summary>
public sealed class ResetStreamTests
{
    [Theory]
    [InlineData(MethodType.DuplexStreaming, StatusCode.Cancelled, 0)]
    [InlineData(MethodType.ServerStreaming, StatusCode.Internal, 1)]
    public async Task Only_a_call_that_reads_from_its_client_takes_an_IO_error_for_a_reset(
        MethodType type,
        StatusCode expected,
        int loggedLines
    )
    {
        await using var api = await ApiHost.StartAsync();
        var contract = EtcdMethods.Describe<WatchRequest, WatchResponse>(type, "etcdserverpb.Watch", "Watch");
        var method = new EtcdMethod(contract, api.Services.GetRequiredService<GrpcMetrics>());
        var path = api.Services.GetRequiredService<CallPath>();
        using var request = new TestRequest();
        var call = new GatewayCall(method.FullName, request.CreateHttpContext(), "", CancellationToken.None);

        var error = await Assert.ThrowsAsync<RpcException>(() =>
            path.ServeStreamAsync(method, request: null, call, () => throw new IOException("reset, or a disk error"))
        );

        Assert.Equal(expected, error.StatusCode);
        Assert.Equal(loggedLines, api.Log.Lines().Length);
    }
}
