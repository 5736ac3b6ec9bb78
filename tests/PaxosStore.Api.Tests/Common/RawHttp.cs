using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text;

namespace PaxosStore.Api.Tests.Common;

/// <summary>An HTTP/1 connection that sends bytes as they are, and shows the framing of the replies.</summary>
internal sealed class RawHttp : IDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    private readonly TcpClient _socket;
    private readonly StreamReader _reader;

    public RawHttp(int port)
    {
        _socket = new TcpClient();
        _socket.Connect(IPAddress.Loopback, port);
        _reader = new StreamReader(_socket.GetStream(), Encoding.Latin1);
    }

    public async Task SendAsync(string text, Encoding? encoding = null) =>
        await _socket.GetStream().WriteAsync((encoding ?? Encoding.UTF8).GetBytes(text));

    public void EndSending() => _socket.Client.Shutdown(SocketShutdown.Send);

    /// <summary>Returns the status code, and the header lines.</summary>
    public async Task<(string Status, List<string> Headers)> ReadHeadAsync()
    {
        var status = (await ReadLineAsync()).Split(' ')[1];
        var headers = new List<string>();
        while (await ReadLineAsync() is { Length: > 0 } line)
        {
            headers.Add(line);
        }

        return (status, headers);
    }

    /// <summary>Returns the next chunk, which is empty at the end of the body.</summary>
    public async Task<string> ReadChunkAsync()
    {
        var chunk = new char[int.Parse(await ReadLineAsync(), NumberStyles.HexNumber, CultureInfo.InvariantCulture)];
        await _reader.ReadBlockAsync(chunk).AsTask().WaitAsync(Timeout);
        Assert.Equal("", await ReadLineAsync());
        return new string(chunk);
    }

    public void Dispose()
    {
        _reader.Dispose();
        _socket.Dispose();
    }

    private async Task<string> ReadLineAsync() =>
        await _reader.ReadLineAsync().WaitAsync(Timeout) ?? throw new EndOfStreamException();
}
