using System.Runtime.InteropServices;
using System.Text.RegularExpressions;
using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Client.Tests;

public partial class SampleTests
{
    /// <summary>Covers the guides of all samples. Only the indentation may differ.</summary>
    [Fact]
    public void The_guides_quote_the_samples()
    {
        var pages = Directory.GetFiles(InRepository("docs/use/dotnet"), "*.md").Append(InRepository("README.md"));
        var quotes = pages.SelectMany(page => Quote().Matches(File.ReadAllText(page))).ToList();

        Assert.NotEmpty(quotes);
        Assert.All(quotes, quote =>
        {
            Assert.True(quote.Groups["code"].Success, $"No code block follows {quote.Value}");
            var source = File.ReadAllText(InRepository(quote.Groups["file"].Value));
            Assert.Contains(Unindent(quote.Groups["code"].Value), Unindent(source), StringComparison.Ordinal);
        });
    }

    [Fact]
    [Trait("Suite", "Long")]
    public async Task The_client_sample_prints_what_its_README_says()
    {
        var run = await Programs.RunAsync(
            "dotnet",
            ["run", "--project", InRepository("samples/Client"), "-c", Repository.Configuration, "--no-build"],
            timeout: Limit
        );

        Assert.True(run.ExitCode == 0, $"{run}");
        var readme = await File.ReadAllTextAsync(InRepository("samples/README.md"));
        Assert.Contains(Normalize($"```text\n{run.Output}```"), Normalize(readme), StringComparison.Ordinal);

        // The tokens depend on whether the rival entered the queue before its timeout.
        static string Normalize(string text) => Token().Replace(text.ReplaceLineEndings("\n"), "token");
    }

    [SkippableFact]
    [Trait("Suite", "Long")]
    public async Task The_commands_of_the_storefront_print_what_they_say()
    {
        Programs.Require("curl");
        var directory = Directory.CreateTempSubdirectory("storefront-test-");
        var program = InRepository($"samples/Storefront/bin/{Repository.Configuration}/net10.0/Storefront.dll");
        using (
            var shop = new BackgroundProcess(
                Path.Combine(directory.FullName, "log"),
                ["dotnet", program, "--urls", "http://127.0.0.1:0"],
                directory.FullName
            )
        )
        {
            await Poll.UntilAsync(
                "the shop prints its commands",
                () => shop.Log.Contains("401 Unauthorized", StringComparison.Ordinal),
                Limit
            );
            var commands = shop
                .Log.Split('\n')
                .Where(line => line.StartsWith("curl ", StringComparison.Ordinal))
                .ToList();
            Assert.Equal(8, commands.Count);
            foreach (var command in commands)
            {
                var run = await Programs.RunAsync("sh", ["-c", $"cd \"$0\" && {command}", directory.FullName]);
                Assert.True(run.ExitCode == 0, $"{command}: {run}");
                Assert.Contains(
                    command.Split("# prints: ").ElementAtOrDefault(1) ?? "",
                    run.Output,
                    StringComparison.Ordinal
                );
            }

            await shop.StopAsync();
        }

        directory.Delete(recursive: true);
    }

    [SkippableFact]
    [Trait("Shard", "Nightly")]
    [Trait("Suite", "Long")]
    public async Task A_natively_compiled_program_uses_the_client_of_a_host()
    {
        // In the shard "ci", the analyzers check both packages, and the native paxosctl uses the client.
        Skip.IfNot(RuntimeInformation.IsOSPlatform(OSPlatform.Linux), "The test links with gcc on Linux.");
        Programs.Require("gcc");
        var project = InRepository("tests/PaxosStore.Client.NativeProbe");
        var output = Path.Combine(project, "bin", "native");
        var publish = await Programs.RunAsync(
            "dotnet",
            ["publish", project, "-c", Repository.Configuration, "--no-build", "--disable-build-servers", "-o", output],
            timeout: TimeSpan.FromMinutes(10)
        );
        Assert.True(publish.ExitCode == 0, $"{publish}");
        Assert.Empty(Directory.GetFiles(output, "*.dll"));

        await using var server = await StartStoreAsync();
        var run = await Programs.RunAsync(Path.Combine(output, "PaxosStore.Client.NativeProbe"), [server.Endpoint]);

        Assert.Equal(new ProgramResult(0, "Order { Id = 7 } {\"Id\":7}\n", ""), run);
    }

    private static string InRepository(string path) => Path.Combine(Repository.Root, path);

    private static string Unindent(string code) =>
        string.Join('\n', code.Trim().Split('\n').Select(line => line.Trim()));

    [GeneratedRegex(@"<!-- from (?<file>\S+) -->(\s*```\w+(?<code>.*?)```)?", RegexOptions.Singleline)]
    private static partial Regex Quote();

    [GeneratedRegex(@"token \d+")]
    private static partial Regex Token();
}
