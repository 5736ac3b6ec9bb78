using Microsoft.Extensions.Logging.Abstractions;

namespace PaxosStore.Node.Tests;

/// <summary>Only one process at a time can use a data directory.</summary>
public sealed class DataDirectoryTests : IDisposable
{
    private readonly string _path = Directory.CreateTempSubdirectory("paxosstore-data-").FullName;

    public void Dispose() => Directory.Delete(_path, recursive: true);

    [Fact]
    public void A_second_owner_is_refused_until_the_first_lets_go()
    {
        using (var first = DataDirectory.Open(_path))
        {
            first.Claim();
            var refused = Assert.Throws<NodeStartupException>(() => DataDirectory.Open(_path));
            Assert.Contains("in use by another process", refused.Message, StringComparison.Ordinal);
            Assert.Contains("--data-dir", refused.Message, StringComparison.Ordinal);
        }

        DataDirectory.Open(_path).Dispose();
    }

    [Fact]
    public void Of_two_nodes_that_found_the_directory_empty_only_one_gets_it()
    {
        using var late = DataDirectory.Open(_path);
        using (var early = DataDirectory.Open(_path))
        {
            early.Claim();
        }

        Assert.Throws<NodeStartupException>(late.Claim);
    }

    [Fact]
    public void A_node_does_not_start_on_a_journal_that_does_not_say_whose_it_is_and_leaves_it_as_it_is()
    {
        var file = Path.Combine(
            Directory.CreateDirectory(DataDirectory.JournalIn(_path)).FullName,
            "0000000000000001.log"
        );
        var content = new byte[5_000];
        content[3] = 1;
        File.WriteAllBytes(file, content);
        File.Copy(file, Path.Combine(DataDirectory.JournalIn(_path), "0000000000000009.log"));
        var settings = TestNode.Settings($"data-dir = \"{_path}\"");
        var reason = Assert.Throws<NodeStartupException>(() => PaxosNode.Start(settings, NullLogger.Instance)).Message;
        Assert.Contains("'identity' is missing", reason, StringComparison.Ordinal);
        Assert.Contains("etcdctl member add", reason, StringComparison.Ordinal);
        Assert.Equal(content, File.ReadAllBytes(file));
    }

    [Fact]
    public async Task Its_size_can_be_asked_for_while_files_come_and_go()
    {
        using var directory = DataDirectory.Open(_path);
        var journal = Directory.CreateDirectory(DataDirectory.JournalIn(_path)).FullName;
        File.WriteAllText(Path.Combine(journal, "stays"), "12345");
        using var enough = new CancellationTokenSource();
        var churn = Task.Run(() =>
        {
            while (!enough.IsCancellationRequested)
            {
                for (var i = 0; i < 50; i++)
                {
                    File.WriteAllText(Path.Combine(journal, $"{i}"), "1");
                }

                for (var i = 0; i < 50; i++)
                {
                    File.Delete(Path.Combine(journal, $"{i}"));
                }
            }
        });
        try
        {
            for (var i = 0; i < 2_000; i++)
            {
                Assert.InRange(directory.Bytes, 5, 55);
            }
        }
        finally
        {
            await enough.CancelAsync();
            await churn;
        }
    }

    [Fact]
    public void A_path_below_a_file_is_named()
    {
        var file = Path.Combine(_path, "file");
        File.WriteAllText(file, "");
        var refused = Assert.Throws<NodeStartupException>(() => DataDirectory.Open(Path.Combine(file, "data")).Claim());
        Assert.Contains(file, refused.Message, StringComparison.Ordinal);
    }
}
