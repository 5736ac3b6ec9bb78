using System.Text.RegularExpressions;
using PaxosStore.Server.Hosting;
using PaxosStore.Sql;
using PaxosStore.Testing;

namespace PaxosStore.Server.Tests;

public sealed class HelpTests
{
    public static TheoryData<string> OptionNames => [.. OptionTable.All.Select(option => option.Name)];

    [Theory]
    [MemberData(nameof(OptionNames))]
    public void The_help_explains_every_option_and_its_default(string name)
    {
        var option = OptionTable.Find(name)!;

        var start = $"  {option.Flag} {option.Type.Placeholder}";
        var line = Assert.Single(HelpText.Render(all: true).Split('\n'), line =>
            line.StartsWith(start, StringComparison.Ordinal)
        );

        var shown = option.Default.Length > 0 ? option.Default : option.DerivedDefault;
        Assert.NotEmpty(shown);
        Assert.EndsWith($"(default: {shown})", line, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Help_and_version_take_precedence_over_other_arguments()
    {
        using var output = new StringWriter();

        Assert.Equal(
            0,
            await Lifecycle.MainAsync(
                ["--name", "x", "--help"],
                new Dictionary<string, string>(),
                output,
                TextWriter.Null
            )
        );
        Assert.StartsWith("PaxosStore:", output.ToString(), StringComparison.Ordinal);

        output.GetStringBuilder().Clear();
        Assert.Equal(
            0,
            await Lifecycle.MainAsync(["--version"], new Dictionary<string, string>(), output, TextWriter.Null)
        );
        Assert.Matches(@"^PaxosStore Version: \d+\.\d+\.\d+\S*\netcd Version: \d+\.\d+\.\d+\n", output.ToString());
    }

    [Theory]
    [InlineData("--help", false)]
    [InlineData("--help-all", true)]
    public async Task The_short_help_has_a_dozen_options(string flag, bool showsAll)
    {
        using var output = new StringWriter();

        await Lifecycle.MainAsync([flag], new Dictionary<string, string>(), output, TextWriter.Null);

        var count = output.ToString().Split("   (default: ").Length - 1;
        Assert.Equal(showsAll ? OptionTable.All.Count() : 12, count);
    }

    [Fact]
    public void No_line_of_the_help_is_wider_than_a_terminal() =>
        Assert.DoesNotContain(HelpText.Render(all: true).Split('\n'), line => line.Length > 120);

    [Fact]
    public void The_reference_page_has_the_table_of_the_options() =>
        GeneratedSection.Verify("docs/reference/configuration.md", "options", HelpText.RenderMarkdown());

    [Fact]
    public void The_sample_file_lists_every_key_with_its_default()
    {
        const string path = "config/paxosstore.conf";
        if (TestEnvironment.UpdatesFiles)
        {
            File.WriteAllText(Path.Combine(Repository.Root, path), HelpText.RenderSample());
        }

        Assert.True(
            Repository.Read(path) == HelpText.RenderSample(),
            $"{path} is out of date: run this test with PAXOSTEST_UPDATE=1"
        );
    }

    [Theory]
    [InlineData("config/paxosstore.conf", 1)]
    [InlineData("config/single-node.conf", 1)]
    [InlineData("config/three-nodes/n1.conf", 3)]
    [InlineData("config/three-nodes/n2.conf", 3)]
    [InlineData("config/three-nodes/n3.conf", 3)]
    public void The_sample_files_are_usable(string path, int members) =>
        Assert.Equal(
            members,
            TestOptions.From("--config-file", Path.Combine(Repository.Root, path)).Member.InitialCluster.Count
        );

    [Fact]
    public void The_sample_for_SQLite_keeps_its_file_in_the_data_directory()
    {
        var member = TestOptions.From("--config-file", Path.Combine(Repository.Root, "config/sqlite.conf")).Member;
        Assert.True(member.Sql!.IsMissing(member.DataDirectory));
    }

    [Fact]
    public void The_sample_for_a_database_is_usable_with_its_connection()
    {
        var path = Path.Combine(Repository.Root, "config/postgresql.conf");
        var member = TestOptions
            .From("--config-file", path, "--storage-connection", "Host=db;Password='a\"b\\;c'")
            .Member;
        Assert.Equal(new SqlStorage("PostgreSQL.15", "Host=db;Password='a\"b\\;c'"), member.Sql);
        Assert.Contains(
            "storage-connection",
            Assert.Throws<MemberStartupException>(() => TestOptions.From("--config-file", path)).Message,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void The_sample_with_all_keys_is_usable_when_every_key_is_set()
    {
        var sample = Repository.Read("config/paxosstore.conf");
        using var file = new TemporaryFile(
            Regex.Replace(sample, @"^  #(?=[a-z-]+ = (?!""""))", "  ", RegexOptions.Multiline)
        );

        Assert.Equal(
            TestOptions.From().Member.ElectionTimeout,
            TestOptions
                .From("--config-file", file.Path, "--backup-dir=b", "--storage-connection=Host=db")
                .Member.ElectionTimeout
        );
    }
}
