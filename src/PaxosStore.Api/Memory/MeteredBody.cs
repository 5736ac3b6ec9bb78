using System.IO.Pipelines;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace PaxosStore.Api;

/// <summary>
/// The body of an HTTP request, or the messages of a WebSocket. It charges an incomplete message to the request, and
/// tells the connection whether the web server may hold more input.
/// </summary>
internal sealed class MeteredBody : PipeReader, IRequestBodyPipeFeature, IDisposable
{
    /// <summary>The size of a message that is decoded without waiting for the caller's turn.</summary>
    public const int MaxTrivialBytes = 1 << 10;

    private readonly HttpContext _http;
    private readonly PipeReader _inner;
    private readonly RequestAccount _request;
    private bool _isBusy;

    public MeteredBody(PipeReader inner, HttpContext http, RequestAccount request)
    {
        _http = http;
        _inner = inner;
        _request = request;
        SetBusy(true);
        SetBusy(http.Features.Get<IHttpRequestBodyDetectionFeature>()?.CanHaveBody ?? true);
    }

    public PipeReader Reader => this;

    public override async ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        var reading = _inner.ReadAsync(cancellationToken);
        SetBusy(reading.IsCompleted);
        var result = Meter(await reading);

        // Wait for the caller's turn before a large or compressed message is decoded. Decoding precedes authentication,
        // and 2 KB of gzip can hold a million fields, so anybody could otherwise keep the thread pool busy.
        if (result.Buffer.Length > MaxTrivialBytes || _http.Request.Headers.GrpcEncoding.Count > 0)
        {
            await TakeTurnAsync(result, cancellationToken);
        }

        return result;
    }

    public override bool TryRead(out ReadResult result) => _inner.TryRead(out result);

    public override void AdvanceTo(SequencePosition consumed) => _inner.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
        _inner.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _inner.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _inner.Complete(exception);

    public void Dispose() => SetBusy(false);

    private async ValueTask TakeTurnAsync(ReadResult result, CancellationToken cancellation)
    {
        try
        {
            await _request.Clock.TakeTurnAsync(cancellation.CanBeCanceled ? cancellation : _http.RequestAborted);
        }
        catch (OperationCanceledException)
        {
            // The reader never gets this result, and the web server can't drain a body while a read is open.
            _inner.AdvanceTo(result.Buffer.Start);
            throw;
        }
    }

    private ReadResult Meter(ReadResult result)
    {
        SetBusy(!result.IsCompleted);
        if (!_request.Memory.TryChargeInput(result.Buffer.Length))
        {
            _http.Abort();
        }

        return result;
    }

    private void SetBusy(bool isBusy)
    {
        if (Interlocked.Exchange(ref _isBusy, isBusy) == isBusy)
        {
            return;
        }

        if (isBusy)
        {
            _request.Connection.OnReaderBusy();
        }
        else
        {
            _request.Connection.OnReaderIdle();
        }
    }
}
