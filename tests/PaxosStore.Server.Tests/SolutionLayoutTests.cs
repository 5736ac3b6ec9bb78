using System.Xml.Linq;

namespace PaxosStore.Server.Tests;

/// <summary>Enforces the borders between projects.</summary>
public class SolutionLayoutTests
{
    /// <summary>The client ships without any assembly of the server, and must dial as the server does.</summary>
    [Fact]
    public void Only_two_files_are_compiled_by_another_project() =>
        Assert.Equal(
            [
                ("PaxosStore.Cli", "../PaxosStore.Api.Etcd/Admin/EntryWire.cs"),
                ("PaxosStore.Client", "../PaxosStore.Platform/Dialer.cs"),
            ],
            Items("Compile").Where(item => item.Include.Contains("..", StringComparison.Ordinal)).Order()
        );

    [Fact]
    public void No_project_references_a_test_project() =>
        Assert.DoesNotContain(Items("ProjectReference"), item =>
            item.Include.EndsWith(".Tests.csproj", StringComparison.Ordinal)
        );

    [Theory]
    [InlineData("Consensus")]
    [InlineData("Kv")]
    [InlineData("Client")]
    [InlineData("Platform")]
    [InlineData("Formats", "Kv")]
    [InlineData("Diagnostics", "Kv", "Platform")]
    [InlineData("Api", "Diagnostics", "Formats", "Kv", "Platform")]
    [InlineData("Dashboard", "Api", "Kv")]
    [InlineData("Node", "Consensus", "Diagnostics", "Formats", "Kv", "Platform")]
    [InlineData("Sql", "Node")]
    [InlineData("Embedded", "Api", "Client", "Node")]
    [InlineData("Cli", "Client", "Diagnostics", "Formats", "Kv", "Node", "Platform", "Sql")]
    public void A_project_references_only_its_lower_layers(string project, params string[] layers)
    {
        var references = Items("ProjectReference")
            .Where(item => item.Project == $"PaxosStore.{project}")
            .Select(item => Path.GetFileNameWithoutExtension(item.Include));

        Assert.Equal(layers.Select(layer => $"PaxosStore.{layer}"), references.Order());
    }

    [Fact]
    public void No_product_but_the_sql_project_references_a_database_library()
    {
        var users = Items("PackageReference")
            .Where(item => item.Include.Contains("sql", StringComparison.OrdinalIgnoreCase))
            .Select(item => item.Project)
            .Where(project => Directory.Exists(Path.Combine(Repository.Root, "src", project)));

        Assert.Equal(["PaxosStore.Sql"], users.Distinct());
    }

    private static IEnumerable<(string Project, string Include)> Items(string kind) =>
        from folder in (string[])["src", "tests"]
        from directory in Directory.GetDirectories(Path.Combine(Repository.Root, folder))
        from file in Directory.GetFiles(directory, "*.csproj")
        from item in XDocument.Load(file).Descendants(kind)
        select (Path.GetFileNameWithoutExtension(file), (string?)item.Attribute("Include") ?? "");
}
