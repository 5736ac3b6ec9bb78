using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing;

/// <summary>A part of a documentation page, between two marks, whose text comes from the code.</summary>
internal static class GeneratedSection
{
    /// <summary>Asserts that the section has this text, or writes the text there on request.</summary>
    public static void Verify(string page, string name, string expected)
    {
        var path = Path.Combine(Repository.Root, page);
        var parts = File.ReadAllText(path)
            .ReplaceLineEndings("\n")
            .Split([$"<!-- {name}: start -->\n", $"<!-- {name}: end -->"], StringSplitOptions.None);
        Assert.True(parts.Length == 3, $"{page} needs one pair of marks for '{name}'");
        if (TestEnvironment.UpdatesFiles)
        {
            File.WriteAllText(path, $"{parts[0]}<!-- {name}: start -->\n{expected}<!-- {name}: end -->{parts[2]}");
            return;
        }

        Assert.True(parts[1] == expected, $"{page} is out of date: run this test with PAXOSTEST_UPDATE=1");
    }
}
