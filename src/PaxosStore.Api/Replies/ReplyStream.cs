using System.Buffers;
using System.Buffers.Text;
using System.Runtime.InteropServices;
using Microsoft.AspNetCore.Connections;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Api;

/// <summary>
/// Sends a reply of any size through one small buffer. Its writer adds records, and calls <see cref="FlushAsync"/>
/// whenever the buffer <see cref="IsFull"/>. A large value only leaves a gap, which is filled from its file just before
/// the piece is sent. Nothing is sent before the first piece is complete, so a small reply can still become an error.
/// </summary>
/// <param name="account">The account that pays for the buffer.</param>
/// <param name="cancellation">Signals that the client has left.</param>
internal abstract class ReplyStream(RequestAccount account, CancellationToken cancellation)
    : IBufferWriter<byte>,
        IDisposable
{
    /// <summary>The size from which the buffer is full. The last record of a piece may be of any size.</summary>
    public const int PieceBytes = 256 << 10;

    /// <summary>The time after which a reply ends whose client takes none of it.</summary>
    public static readonly TimeSpan MaxStall = TimeSpan.FromMinutes(1);

    private byte[] _buffer = [];
    private int _used;
    private List<Gap>? _gaps;
    private ReplyPin? _pin;
    private bool _isComplete;

    /// <summary>Gets or sets all values that the reply will contain; see <see cref="ReplyPin"/>.</summary>
    public IEnumerable<StoredValue> Values { get; set; } = [];

    /// <summary>Gets or sets the size of the reply so far.</summary>
    public long Length { get; set; }

    public bool IsFull => _used >= PieceBytes;

    /// <summary>Gets whether the client has got a part of the reply, so that no error can take its place.</summary>
    public bool HasStarted { get; protected set; }

    protected RequestAccount Account => account;

    protected CancellationToken Cancellation => cancellation;

    /// <summary>Waits for a write, and breaks off the reply if that takes <see cref="MaxStall"/>.</summary>
    /// <exception cref="OperationCanceledException">The client has left, or has stopped reading.</exception>
    public static async Task WaitForClientAsync(
        Task writing,
        ConnectionAccount connection,
        Action breakOff,
        CancellationToken cancellation
    )
    {
        try
        {
            await writing.WaitAsync(MaxStall, connection.Time, cancellation);
        }
        catch (TimeoutException)
        {
            connection.Refusals.ReplyNotRead(connection.Remote, MaxStall.TotalSeconds);
            breakOff();
            throw new ConnectionAbortedException("The client has stopped reading.");
        }
    }

    public void Advance(int count)
    {
        _used += count;
        Length += count;
    }

    /// <exception cref="KvException">The member has no memory for the buffer.</exception>
    public Memory<byte> GetMemory(int sizeHint = 0)
    {
        var needed = _used + Math.Max(sizeHint, 1);
        if (needed > _buffer.Length)
        {
            Grow(Math.Max(needed + (needed / 4), Math.Min(2 * _buffer.Length, PieceBytes)));
        }

        return _buffer.AsMemory(_used);
    }

    public Span<byte> GetSpan(int sizeHint = 0) => GetMemory(sizeHint).Span;

    /// <summary>Adds the bytes of a value, or their base64 without quotes.</summary>
    public void WriteValue(StoredValue value, bool asBase64 = false)
    {
        var length = asBase64 ? Base64.GetMaxEncodedToUtf8Length(value.Length) : value.Length;
        var target = GetSpan(length);
        if (value.Large is { } large)
        {
            (_gaps ??= []).Add(new Gap(large, _used, asBase64));
        }
        else if (asBase64)
        {
            Base64.EncodeToUtf8(value.Read().Span, target, out _, out _);
        }
        else
        {
            value.Read().Span.CopyTo(target);
        }

        Advance(length);
    }

    /// <summary>Sends a piece at the client's pace, and waits for the request's next turn.</summary>
    /// <exception cref="KvException">A value can't be read.</exception>
    /// <exception cref="OperationCanceledException">The client has left, or has stopped reading.</exception>
    public async ValueTask FlushAsync()
    {
        _pin ??= new ReplyPin(account.Connection, Values.Select(value => value.Large).OfType<LargeValue>());
        await LoadAsync();
        await SendPieceAsync(isLast: false, announcesLength: false);
        account.Memory.PauseSending();
        await account.Clock.TakeTurnAsync(cancellation);
    }

    /// <summary>Fills the gaps. Values that are not in the page cache are read side by side.</summary>
    /// <exception cref="KvException">A value can't be read.</exception>
    public ValueTask LoadAsync() => _gaps is { Count: > 0 } gaps ? FillAsync(gaps) : default;

    /// <summary>Sends the last piece.</summary>
    /// <param name="announcesLength">Whether a reply of one piece gets a <c>Content-Length</c>.</param>
    /// <exception cref="KvException">A value can't be read.</exception>
    /// <exception cref="OperationCanceledException">The client has left, or has stopped reading.</exception>
    public async ValueTask CompleteAsync(bool announcesLength = true)
    {
        await LoadAsync();
        await SendPieceAsync(isLast: true, announcesLength);
        _isComplete = true;
    }

    /// <summary>Breaks off an unfinished reply, so that its client can't take a part for the whole.</summary>
    public void Dispose()
    {
        _pin?.Dispose();
        account.Memory.EndReply();
        if (HasStarted && !_isComplete)
        {
            BreakOff();
        }
    }

    /// <summary>Hands a piece to the client, and sets <see cref="HasStarted"/> if the client can see it.</summary>
    /// <param name="piece">The bytes. Unless the piece is the last, the next one overwrites them.</param>
    /// <param name="isLast">Whether the reply ends with this piece.</param>
    /// <param name="announcesLength">See <see cref="CompleteAsync"/>.</param>
    protected abstract ValueTask SendAsync(ReadOnlyMemory<byte> piece, bool isLast, bool announcesLength);

    /// <summary>Tells a client that has got a part of the reply that no more will come.</summary>
    protected virtual void BreakOff() { }

    private void Grow(int size)
    {
        var old = _buffer;
        account.Memory.ChargeReply(size - old.Length);

        // Both buffers exist during the copy.
        if (old.Length > PieceBytes)
        {
            account.Memory.ChargeOrThrow(old.Length);
        }

        _buffer = GC.AllocateUninitializedArray<byte>(size);
        old.AsSpan(0, _used).CopyTo(_buffer);
        if (old.Length > PieceBytes)
        {
            account.Memory.Release(old.Length);
        }
    }

    private async ValueTask FillAsync(List<Gap> gaps)
    {
        var copies = gaps.ConvertAll(gap => new ValueCopy(gap.Value, _buffer.AsMemory(gap.Offset, gap.Value.Length)));
        await account.FillAsync(CollectionsMarshal.AsSpan(copies), cancellation);
        foreach (var gap in gaps)
        {
            if (gap.AsBase64)
            {
                Base64.EncodeToUtf8InPlace(_buffer.AsSpan(gap.Offset), gap.Value.Length, out _);
            }
        }

        gaps.Clear();
    }

    private async ValueTask SendPieceAsync(bool isLast, bool announcesLength)
    {
        account.Charge(allocatedBytes: 0, _used);
        await SendAsync(_buffer.AsMemory(0, _used), isLast, announcesLength);
        _used = 0;
    }

    private readonly record struct Gap(LargeValue Value, int Offset, bool AsBase64);
}
