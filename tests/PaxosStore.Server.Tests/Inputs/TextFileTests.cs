using System.Text;

namespace PaxosStore.Server.Tests;

public sealed class TextFileTests
{
    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    [InlineData("utf-16BE")]
    [InlineData("utf-32")]
    public async Task A_byte_order_mark_chooses_the_encoding(string name)
    {
        var encoding = Encoding.GetEncoding(name);
        byte[] bytes = [.. encoding.GetPreamble(), .. encoding.GetBytes("café\r\nmore")];

        Assert.Equal("café\r\nmore", TextFile.Decode(bytes, "file"));
        Assert.Equal("café", await TextFile.ReadLineAsync(new MemoryStream(bytes), "line", default));
    }

    [Theory]
    [InlineData("610AE9", "file, line 2: the text is not valid UTF-8")]
    [InlineData("EFBBBFE9", "file, line 1: the text is not valid UTF-8")]
    [InlineData("FFFE00D86100", "file, line 1: the text is not valid UTF-16")]
    [InlineData("61C3", "file, line 1: the text is not valid UTF-8")]
    [InlineData("FFFE61000A0062", "file, line 2: the text is not valid UTF-16")]
    [InlineData("61006200", "file has zero bytes")]
    public void Bytes_that_are_no_text_are_refused(string hex, string message) =>
        Assert.StartsWith(
            message,
            Assert.Throws<IOException>(() => TextFile.Decode(Convert.FromHexString(hex), "file")).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void A_replacement_character_that_the_user_has_saved_stays() =>
        Assert.Equal("# caf\uFFFD", TextFile.Decode("# caf\uFFFD"u8.ToArray(), "file"));

    [Fact]
    public async Task A_line_in_another_code_page_is_refused() =>
        await Assert.ThrowsAsync<IOException>(() =>
            TextFile.ReadLineAsync(new MemoryStream([0xEF, 0xE0]), "line", default)
        );

    [Fact]
    public void A_configuration_above_the_limit_is_refused()
    {
        using var file = new TemporaryFile(new string(' ', (1 << 20) + 1));

        Assert.Contains(
            "is larger than 1 MiB",
            TestOptions.GetError("--config-file", file.Path),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void A_flag_whose_bytes_were_replaced_is_refused() =>
        Assert.StartsWith(
            "--data-dir is not valid UTF-8",
            TestOptions.GetError("--data-dir", "caf\uFFFD"),
            StringComparison.Ordinal
        );
}
