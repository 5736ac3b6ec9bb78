using Grpc.Core;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The context of a stream that grpc-dotnet carries, whose deadline and metadata it keeps.</summary>
internal sealed class GrpcStreamCall(ServerCallContext library)
    : HttpCallContext(library.Method, library.GetHttpContext(), library.CancellationToken)
{
    protected override DateTime DeadlineCore => library.Deadline;

    protected override Metadata ResponseTrailersCore => library.ResponseTrailers;

    /// <summary>Sends the buffered replies. A cancellation ends only the wait (<see cref="StreamWrites"/>).</summary>
    public ValueTask FlushAsync(CancellationToken cancellation) =>
        new(this.WaitForWriteAsync(SendAsync(), cancellation));

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) =>
        library.WriteResponseHeadersAsync(responseHeaders);

    private async Task SendAsync() => await Http.Response.BodyWriter.FlushAsync(CancellationToken);
}
