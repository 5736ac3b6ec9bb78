using System.Text.RegularExpressions;

namespace PaxosStore.Server.Tests;

public sealed partial class MetricsReferenceTests
{
    private const string Name = "(?:paxosstore|etcd|grpc_server|process)_[a-z_]+";

    private static readonly string[] Projects = ["Api", "Api.Consul", "Api.Etcd", "Api.ZooKeeper", "Backups", "Node"];

    /// <summary>Reads the sources, because no single member exports all metrics.</summary>
    [Fact]
    public void The_reference_page_lists_exactly_the_metrics_of_the_code()
    {
        var defined = Projects
            .Select(project => Path.Combine(Repository.Root, "src", $"PaxosStore.{project}"))
            .SelectMany(folder => Directory.GetFiles(folder, "*.cs", SearchOption.AllDirectories))
            .Where(file => !file.Split(Path.DirectorySeparatorChar).Contains("obj"))
            .SelectMany(file => Literal().Matches(File.ReadAllText(file)))
            .Select(literal => literal.Value);
        var page = File.ReadAllText(Path.Combine(Repository.Root, "docs/reference/metrics.md"));
        var documented = FirstColumn().Matches(page).Select(name => name.Value);

        Assert.NotEmpty(documented);
        Assert.Equal(defined.Distinct().Order(), documented.Order());
    }

    [GeneratedRegex($"(?<=\"){Name}(?=\")")]
    private static partial Regex Literal();

    [GeneratedRegex($@"(?<=^\|[^|\n]*`){Name}(?=`)", RegexOptions.Multiline)]
    private static partial Regex FirstColumn();
}
