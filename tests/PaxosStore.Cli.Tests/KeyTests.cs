using Etcdserverpb;
using Google.Protobuf;
using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

/// <summary>Tests the commands for keys.</summary>
public sealed class KeyTests : IAsyncLifetime
{
    private ApiHost _api = null!;

    public async Task InitializeAsync() => _api = await ApiHost.StartAsync();

    public async Task DisposeAsync() => await _api.DisposeAsync();

    [Fact]
    public async Task A_pipe_gets_every_byte_of_a_value()
    {
        byte[] value = [.. Enumerable.Range(0, 100_000).Select(i => (byte)i)];
        (await Run.PipeAsync(value, _api, "put", "k")).AssertSuccess();

        Assert.Equal(value, (await Run.Async(_api, "get", "k")).AssertSuccess().OutputBytes);
        var json = (await Run.Async(_api, "get", "k", "-w", "json")).Json;
        Assert.Equal(value, json.GetProperty("value_base64").GetBytesFromBase64());
    }

    [Theory]
    [InlineData("get k")]
    [InlineData("get k --prefix")]
    [InlineData("watch k --rev 2 --count 1")]
    [InlineData("history k")]
    public async Task A_terminal_shows_escapes_and_markup_as_text(string command)
    {
        (await Run.PipeAsync([.. "[red]ä\e[2J\r\u009b"u8, 0xff], _api, "put", "k")).AssertSuccess();

        var run = (await Run.OnTerminalAsync(_api, command.Split(' '))).AssertSuccess();

        // A table may wrap the value.
        Assert.Contains(@"[red]ä\x1b[2J\x0d\xc2\x9b\xff", string.Concat(run.Lines), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("@file")]
    [InlineData("/h")]
    [InlineData("put")]
    [InlineData("help")]
    [InlineData("-5")]
    [InlineData("--", "--help")]
    public async Task A_word_that_resembles_syntax_is_a_key_or_a_value(params string[] words)
    {
        (await Run.Async(_api, ["put", .. words, words[^1]])).AssertSuccess();

        Assert.Equal(words[^1], (await Run.Async(_api, ["get", .. words])).AssertSuccess().Output);
    }

    [Fact]
    public async Task A_prefix_is_listed_across_pages_and_deleted()
    {
        string[] keys = [.. Enumerable.Range(0, 1200).Select(i => $"p/{i:0000}")];
        await Task.WhenAll(
            keys.Append("q")
                .Select(key =>
                    _api.Client.Kv.PutAsync(new PutRequest { Key = ByteString.CopyFromUtf8(key) }).ResponseAsync
                )
        );

        Assert.Equal(keys, (await Run.Async(_api, "get", "p/", "--prefix", "--keys-only")).Lines);
        Assert.Equal(
            501,
            (await Run.Async(_api, "get", "p/", "--prefix", "--limit=501", "-w", "json")).Json.GetArrayLength()
        );
        Assert.Equal(
            1200,
            (await Run.Async(_api, "history", "p/", "--prefix", "--limit=5000", "-w", "json")).Json.GetArrayLength()
        );
        (await Run.Async(_api, "del", "p/", "--prefix")).AssertFailure(Ctl.Usage, "This deletes 1200 keys under 'p/'");
        Assert.Equal("deleted 1200 keys\n", (await Run.Async(_api, "del", "p/", "--prefix", "--yes")).Output);
        Assert.Equal("1\n", (await Run.Async(_api, "get", "", "--prefix", "--count-only")).Output);
        (await Run.Async(_api, "get", "p/0001")).AssertFailure(Ctl.Failure, "the key p/0001 does not exist");
    }

    [Fact]
    public async Task A_conditional_put_fails_after_another_change()
    {
        (await Run.Async(_api, "put", "k", "1", "--if-revision=0")).AssertSuccess();
        (await Run.Async(_api, "put", "k", "2", "--if-revision=0")).AssertFailure(
            Ctl.Failure,
            "k last changed at revision 2"
        );
        (await Run.Async(_api, "put", "k", "3", "--if-revision=2", "--ttl=600")).AssertSuccess();

        var json = (await Run.Async(_api, "get", "k", "-w", "json")).Json;
        Assert.Equal("3", json.GetProperty("value").GetString());
        Assert.NotNull(json.GetProperty("lease").GetString());
        Assert.Equal("1", (await Run.Async(_api, "get", "k", "--rev=2")).Output);
    }

    [Fact]
    public async Task The_history_includes_deletes_and_starts_at_the_compaction()
    {
        foreach (
            var command in (string[])["put k a", "put k b", "put other x", "del k", "put k c", "del k", "put other y"]
        )
        {
            (await Run.Async(_api, command.Split(' '))).AssertSuccess();
        }

        string[] changes = ["2 PUT a", "3 PUT b", "5 DELETE -", "6 PUT c", "7 DELETE -"];
        Assert.Equal(changes, RowsOf(await Run.Async(_api, "history", "k")));
        var limited = await Run.Async(_api, "history", "k", "--limit=1");
        Assert.Equal(changes[^1..], RowsOf(limited));
        Assert.Contains("raise --limit", limited.Error, StringComparison.Ordinal);

        (await Run.Async(_api, "compact", "4")).AssertSuccess();
        var compacted = await Run.Async(_api, "history", "k");
        Assert.Equal(changes[1..], RowsOf(compacted));
        Assert.Contains("up to revision 4", compacted.Error, StringComparison.Ordinal);
        (await Run.Async(_api, "watch", "k", "--rev=2")).AssertFailure(Ctl.Failure, "watch with --rev 4");
        Assert.Empty((await Run.Async(_api, "history", "never")).AssertSuccess().Output);

        // A pipe gets the time and the author too.
        Assert.Matches(@"^7 20\S+Z - 127.0.0.1 etcd DELETE", limited.Lines[1]);

        static IEnumerable<string> RowsOf(Run run) =>
            run.AssertSuccess()
                .Lines.Skip(1)
                .Select(line => line.Split(' '))
                .Select(row => $"{row[0]} {row[^2]} {row[^1]}");
    }

    [Fact]
    public async Task A_watch_prints_later_changes()
    {
        var watch = Run.Async(_api, "watch", "k", "--prefix", "--rev=2", "--count=2");
        (await Run.Async(_api, "put", "k1", "v")).AssertSuccess();
        (await Run.Async(_api, "del", "k1")).AssertSuccess();

        Assert.Equal("2 PUT k1\nv\n3 DELETE k1\n", (await watch).AssertSuccess().Output);
    }
}
