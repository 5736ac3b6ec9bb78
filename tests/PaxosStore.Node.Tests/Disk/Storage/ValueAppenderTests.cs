using PaxosStore.Kv.Primitives;
using PaxosStore.Node.Disk.Values;

namespace PaxosStore.Node.Tests.Disk.Storage;

public sealed class ValueAppenderTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("paxosstore-appender-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void The_values_of_the_last_write_and_of_the_open_buffer_need_no_file()
    {
        using var files = new ValueFiles(new ValueDirectory(_folder.FullName)) { BufferBytes = 2_000 };
        files.Appender.OnBufferFull = files.Appender.Write;
        var values = Enumerable.Range(1, 9).Select(i => Enumerable.Repeat((byte)i, 1_000).ToArray()).ToArray();
        var copies = Array.ConvertAll(values, bytes => new ValueCopy(files.Appender.Add(bytes), new byte[1_000]));
        var file = Assert.Single(files.All);
        Assert.Equal(8_000, file.WrittenBytes);

        file.Handle!.Dispose();

        Assert.True(ValueCopy.FillFromCache(copies.AsSpan(6)).IsEmpty);
        Assert.Equal(values[6..], copies[6..].Select(copy => copy.Buffer.ToArray()));
        Assert.False(copies[5].Value.TryCopyCached(copies[5].Buffer.Span));
    }
}
