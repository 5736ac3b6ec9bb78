using System.Text.RegularExpressions;

namespace PaxosStore.Server.Tests;

public sealed partial class MessagesReferenceTests
{
    /// <summary>Operators search the page for the words in a log, so it must follow a reworded message.</summary>
    [Fact]
    public void Each_message_of_the_reference_page_is_in_the_code()
    {
        var files = Directory.GetFiles(Path.Combine(Repository.Root, "src"), "*.cs", SearchOption.AllDirectories);
        var code = Concatenation().Replace(string.Concat(files.Select(File.ReadAllText)), "");
        var page = File.ReadAllText(Path.Combine(Repository.Root, "docs/reference/messages.md"));
        var parts = FirstColumn()
            .Matches(page)
            .SelectMany(row => row.Groups["message"].Captures)
            .SelectMany(message => message.Value.Split(["…", "etcdserver:"], StringSplitOptions.TrimEntries))
            .ToList();

        Assert.NotEmpty(parts);
        Assert.All(parts, part => Assert.True(code.Contains(part, StringComparison.Ordinal), "No code has this text."));
    }

    [GeneratedRegex(@"""\s*\+\s*\$?""")]
    private static partial Regex Concatenation();

    [GeneratedRegex(@"^\| (?:`(?<message>[^`]+)`(?:, )?)+", RegexOptions.Multiline)]
    private static partial Regex FirstColumn();
}
