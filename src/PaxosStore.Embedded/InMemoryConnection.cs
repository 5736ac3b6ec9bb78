using System.IO.Pipelines;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Embedded;

/// <summary>A connection of two pipes. Kestrel serves this end, and an HTTP client uses the stream.</summary>
internal sealed class InMemoryConnection : ConnectionContext
{
    private static readonly PipeOptions Options = new(useSynchronizationContext: false);

    private readonly Pipe _requests = new(Options);
    private readonly Pipe _replies = new(Options);

    internal InMemoryConnection() => Transport = new DuplexPipe(_requests.Reader, _replies.Writer);

    public override string ConnectionId { get; set; } = Guid.NewGuid().ToString("N");

    public override IFeatureCollection Features { get; } = new FeatureCollection();

    public override IDictionary<object, object?> Items { get; set; } = new ConnectionItems();

    public override IDuplexPipe Transport { get; set; }

    /// <summary>Fails the client's read. The client then closes its stream, which ends Kestrel's read.</summary>
    public override void Abort(ConnectionAbortedException abortReason)
    {
        _replies.Writer.CancelPendingFlush();
        _replies.Reader.CancelPendingRead();
    }

    public override async ValueTask DisposeAsync()
    {
        await _requests.Reader.CompleteAsync();
        await _replies.Writer.CompleteAsync();
        await base.DisposeAsync();
    }

    internal Stream CreateClientStream() => new ClientStream(_replies.Reader, _requests.Writer);

    private sealed record DuplexPipe(PipeReader Input, PipeWriter Output) : IDuplexPipe;

    private sealed class ClientStream(PipeReader replies, PipeWriter requests) : Stream
    {
        private readonly Stream _input = replies.AsStream();
        private readonly Stream _output = requests.AsStream();

        public override bool CanRead => true;

        public override bool CanWrite => true;

        public override bool CanSeek => false;

        public override long Length => throw new NotSupportedException();

        public override long Position
        {
            get => throw new NotSupportedException();
            set => throw new NotSupportedException();
        }

        public override int Read(byte[] buffer, int offset, int count) => _input.Read(buffer, offset, count);

        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            _input.ReadAsync(buffer, cancellationToken);

        public override void Write(byte[] buffer, int offset, int count) => _output.Write(buffer, offset, count);

        public override ValueTask WriteAsync(
            ReadOnlyMemory<byte> buffer,
            CancellationToken cancellationToken = default
        ) => _output.WriteAsync(buffer, cancellationToken);

        // Each write flushes the pipe.
        public override void Flush() { }

        public override Task FlushAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

        public override void SetLength(long value) => throw new NotSupportedException();

        protected override void Dispose(bool disposing)
        {
            _output.Dispose();
            _input.Dispose();
            base.Dispose(disposing);
        }
    }
}
