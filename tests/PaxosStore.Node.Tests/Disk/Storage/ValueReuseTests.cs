using PaxosStore.Node.Disk.Values;

namespace PaxosStore.Node.Tests.Disk.Storage;

/// <summary>A replay reuses the values that the last process has written, as far as they are right.</summary>
public sealed class ValueReuseTests : IDisposable
{
    private const int ValueBytes = 1_000;

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("paxosstore-reuse-");

    [Fact]
    [Trait("Suite", "Long")]
    public async Task A_restart_writes_no_value_again()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a");
        var values = Enumerable.Range(0, 12).Select(i => new string((char)('a' + i), 1 << 20)).ToList();
        foreach (var (index, value) in values.Index())
        {
            await cluster.PutAsync("a", $"k{index}", value);
            if (index == 2)
            {
                await cluster["a"].Admin.DefragmentAsync(cluster.End);
            }
        }

        // A replay ends at the slot that the journal records as chosen. Later votes write that record.
        await cluster.FillAsync("a", "small", 20);
        var folder = new DirectoryInfo(Path.Combine(cluster.DirectoryOf("a"), "values"));
        await cluster.EventuallyAsync("the values are written", () => List().Sum(file => file.Length) >= 12 << 20);
        await cluster.StopAsync("a");
        var before = List();

        cluster.Start("a", ["a"]);
        await cluster.ReadyAsync("a");
        await cluster["a"].Admin.DefragmentAsync(cluster.End);

        Assert.Equal(values, values.Select((_, index) => cluster.Local("a", $"k{index}")));
        Assert.Equal(before, List());

        List<(string Name, long Length, DateTime Written)> List() =>
            [.. folder.GetFiles().Select(file => (file.Name, file.Length, file.LastWriteTimeUtc)).Order()];
    }

    [Fact]
    public void It_passes_over_padding_and_copies_and_retires_the_copies()
    {
        List<long> written = [];
        using (var files = Open())
        {
            written.AddRange(Add(files.Appender, 0, 2));
            files.Appender.Flush();
            var copies = files.CreateAppender(erasedAtSlot: 0);
            Add(copies, 100, 2);
            copies.Flush();
            written.AddRange(Add(files.Appender, 2, 12));
            files.Appender.Flush();
        }

        using var restarted = Open();

        Assert.Equal(written, Add(restarted.Appender, 0, 14));
        restarted.Appender.EndReuse();
        Assert.Equal([2], restarted.All.Where(file => file.IsRetired).Select(file => file.Number));
    }

    [Fact]
    public void It_ends_at_a_torn_value_and_frees_the_later_files_for_the_replay()
    {
        using (var files = Open())
        {
            Add(files.Appender, 0, 20);
            files.Appender.Flush();
        }

        using (var first = _folder.GetFiles().MinBy(file => file.Name)!.OpenWrite())
        {
            first.Position = (3 * ValueBytes) + 1;
            first.WriteByte(0xFF);
        }

        using var restarted = Open();
        var numbers = Add(restarted.Appender, 0, 5).Select(ValueFile.NumberOf);

        Assert.Equal([1, 1, 1, 4, 4], numbers);
        Assert.Equal([1, 4], restarted.All.Select(file => file.Number));
    }

    [Fact]
    public void The_files_of_this_process_are_never_taken_for_leftovers()
    {
        using var files = new ValueFiles(new ValueDirectory(_folder.FullName)) { FileBytes = 8_192 };
        var written = Add(files.Appender, 0, 20);
        files.Appender.Flush();

        files.BeginReuse(new HashSet<int>(), next: 0);
        Add(files.Appender, 100, 1);

        Assert.All(written, location => Assert.True(files.TryRead(location, new byte[ValueBytes])));
    }

    [Fact]
    public void Files_that_no_replay_reaches_are_retired_at_its_end()
    {
        using (var files = Open())
        {
            Add(files.Appender, 0, 20);
            files.Appender.Flush();
        }

        using var restarted = Open();
        Add(restarted.Appender, 0, 1);
        restarted.Appender.EndReuse();

        Assert.Equal([false, true, true], restarted.All.Select(file => file.IsRetired));
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private static List<long> Add(ValueAppender appender, int first, int count) =>
        [
            .. Enumerable
                .Range(first, count)
                .Select(i => appender.Add([.. Enumerable.Repeat((byte)(i + 1), ValueBytes)]).Location),
        ];

    private ValueFiles Open()
    {
        var files = new ValueFiles(new ValueDirectory(_folder.FullName)) { FileBytes = 8_192 };
        files.Open();
        files.BeginReuse(new HashSet<int>(), next: 0);
        return files;
    }
}
