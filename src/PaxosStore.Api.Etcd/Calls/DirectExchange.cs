using System.Buffers;
using Google.Protobuf;
using Grpc.Core;
using PaxosStore.Api.Etcd.Translation;

namespace PaxosStore.Api.Etcd.Calls;

/// <summary>The request and the reply of a unary call from this process.</summary>
internal sealed class DirectExchange(
    LocalConnection connection,
    DirectRequest request,
    GrpcMessages messages,
    CancellationToken cancellation
) : DirectCall(request.Method, connection, request.Headers, cancellation), IUnaryExchange
{
    // The copy of a larger reply takes long enough to need its turns, and its charge.
    private const int MaxUnencodedBytes = 4 << 10;

    private int _replyLength;
    private byte[]? _pieces;
    private ReadOnlyMemory<byte> _message;
    private RevisionKeys? _keys;

    public EtcdCall Call => this;

    /// <summary>Gets the reply, as far as it has been sent.</summary>
    public DirectReply Reply => new(_message) { Keys = _keys };

    public ValueTask<IMessage> ReadRequestAsync(UnaryMethod method)
    {
        if (request.Message.Length > messages.MaxReceiveBytes)
        {
            throw EtcdErrors.ReceivedTooMuch;
        }

        return request.Message.Length > MeteredBody.MaxTrivialBytes ? ParseInTurnAsync(method) : new(Parse(method));
    }

    public ReplyStream OpenReply() => new Output(this);

    public ValueTask WriteAsync(EtcdReply reply, ReplyStream output)
    {
        _replyLength = messages.Measure(reply, Account);
        if (request.TakesKeys && _replyLength <= MaxUnencodedBytes && reply.Keys is { } keys && IsInMemory(keys))
        {
            _keys = keys;
            output.Length = _replyLength;
            return default;
        }

        output.GetSpan(Math.Min(_replyLength, ReplyStream.PieceBytes));
        output.Values = reply.Values;
        return reply.WriteAsync(output);
    }

    protected override Task WriteResponseHeadersAsyncCore(Metadata responseHeaders) =>
        throw new NotSupportedException("Only a stream has headers of its own.");

    private static bool IsInMemory(RevisionKeys keys)
    {
        var records = keys.Selection.Kvs;
        for (var i = 0; i < records.Count; i++)
        {
            if (records[i].Stored.Large is not null)
            {
                return false;
            }
        }

        return true;
    }

    private async ValueTask<IMessage> ParseInTurnAsync(UnaryMethod method)
    {
        await Account.Clock.TakeTurnAsync(CancellationToken);
        return Parse(method);
    }

    private IMessage Parse(UnaryMethod method) =>
        messages.Parse(new ReadOnlySequence<byte>(request.Message), method.CreateRequest(), Account);

    /// <summary>The joined pieces are the client's memory, as they are after a call over the network.</summary>
    private void Receive(ReadOnlyMemory<byte> piece, bool isLast)
    {
        if (isLast && _pieces is null)
        {
            _message = piece;
            return;
        }

        _pieces ??= GC.AllocateUninitializedArray<byte>(_replyLength);
        piece.CopyTo(_pieces.AsMemory(_message.Length));
        _message = _pieces.AsMemory(0, _message.Length + piece.Length);
    }

    /// <summary>The client sees nothing before the last piece, so an error can always replace the reply.</summary>
    private sealed class Output(DirectExchange exchange) : ReplyStream(exchange.Account, exchange.CancellationToken)
    {
        protected override ValueTask SendAsync(ReadOnlyMemory<byte> piece, bool isLast, bool announcesLength)
        {
            exchange.Receive(piece, isLast);
            return default;
        }
    }
}
