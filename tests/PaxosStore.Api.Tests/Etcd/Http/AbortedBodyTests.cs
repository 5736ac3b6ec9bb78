using System.IO.Pipelines;
using PaxosStore.Api.Etcd.Json;

namespace PaxosStore.Api.Tests.Etcd.Http;

/// <summary>
/// A client resets its HTTP/2 stream in the middle of a JSON body. Canceling the pending read must not throw.
/// </summary>
public sealed class AbortedBodyTests
{
    [Fact]
    public async Task Canceling_a_read_of_an_aborted_stream_does_not_throw()
    {
        var reader = new AbortedReader();
        using var cancellation = new CancellationTokenSource();
        var reading = new JsonValueSplitter(reader, 1000).ReadAsync(_ => { }, cancellation.Token).AsTask();
        await cancellation.CancelAsync();
        Assert.True(reader.WasCanceled);
        reader.Fail();
        await Assert.ThrowsAsync<IOException>(() => reading);
    }

    /// <summary>
    /// Like the web server's reader, this one throws when the read of an aborted stream is cancelled.
    /// </summary>
    private sealed class AbortedReader : PipeReader
    {
        private readonly TaskCompletionSource<ReadResult> _read = new(
            TaskCreationOptions.RunContinuationsAsynchronously
        );

        public bool WasCanceled { get; private set; }

        public void Fail() => _read.SetException(new IOException("The request stream was aborted."));

        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
            new(_read.Task);

        public override void CancelPendingRead()
        {
            WasCanceled = true;
            throw new IOException("The request stream was aborted.");
        }

        public override void AdvanceTo(SequencePosition consumed) => throw new NotSupportedException();

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
            throw new NotSupportedException();

        public override void Complete(Exception? exception = null) { }

        public override bool TryRead(out ReadResult result) => throw new NotSupportedException();
    }
}
