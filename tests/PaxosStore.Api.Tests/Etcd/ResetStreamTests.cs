using Etcdserverpb;
using Grpc.Core;
using Microsoft.Extensions.DependencyInjection;
using PaxosStore.Api.Etcd;
using PaxosStore.Api.Etcd.Json;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Etcd;

/// <summary>
/// Reading a stream that the client has reset can fail before the call is canceled. The server must not log this as a
/// server error.
/// </summary>
public sealed class ResetStreamTests
{
    [Fact]
    public async Task A_client_reset_is_treated_as_a_cancellation()
    {
        await using var api = await ApiHost.StartAsync();
        var interceptor = api.Services.GetRequiredService<CallInterceptor>();
        using var request = new TestRequest();
        var call = new GatewayCall(
            "/etcdserverpb.Watch/Watch",
            request.CreateHttpContext(),
            "",
            CancellationToken.None
        );

        var error = await Assert.ThrowsAsync<RpcException>(() =>
            interceptor.DuplexStreamingServerHandler<WatchRequest, WatchResponse>(null!, null!, call, (_, _, _) =>
                throw new IOException("The client reset the request stream.")
            )
        );

        Assert.Equal(StatusCode.Cancelled, error.StatusCode);
        Assert.Empty(api.Log.Lines());
    }

    [Fact]
    public async Task A_disk_error_is_still_logged_as_a_server_error()
    {
        await using var api = await ApiHost.StartAsync();
        var interceptor = api.Services.GetRequiredService<CallInterceptor>();
        using var request = new TestRequest();
        var call = new GatewayCall(
            "/etcdserverpb.Maintenance/Status",
            request.CreateHttpContext(),
            "",
            CancellationToken.None
        );

        var error = await Assert.ThrowsAsync<RpcException>(() =>
            interceptor.UnaryServerHandler<StatusRequest, StatusResponse>(new StatusRequest(), call, (_, _) =>
                throw new IOException("no space left on device")
            )
        );

        Assert.Equal(StatusCode.Internal, error.StatusCode);
        Assert.Single(api.Log.Lines());
    }
}
