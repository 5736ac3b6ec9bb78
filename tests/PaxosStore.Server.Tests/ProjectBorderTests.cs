using System.Reflection.Metadata;
using System.Reflection.PortableExecutable;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using System.Xml.Linq;
using PaxosStore.Api;

namespace PaxosStore.Server.Tests;

/// <summary>Says what a project must not depend on, directly or through other projects.</summary>
public class ProjectBorderTests
{
    private const string Prefix = "PaxosStore.";

    // The project files, by their names without the prefix.
    private static readonly Dictionary<string, string> Projects = (
        from folder in (string[])["src", "tests"]
        from directory in Directory.GetDirectories(Path.Combine(Repository.Root, folder))
        from file in Directory.GetFiles(directory, $"{Prefix}*.csproj")
        select file
    ).ToDictionary(NameOf);

    /// <summary>Both patterns match whole names.</summary>
    [Theory]
    [InlineData("Consensus|Kv|Platform|Client", ".*", "it stands alone")]
    [InlineData("Extensions|Akka", "(?!Client$).*", "a client's package ships without the server")]
    [InlineData("Formats", "(?!Kv$).*", "a format knows only the state")]
    [InlineData("Diagnostics", "(?!(Kv|Platform)$).*", "the diagnosis is pure")]
    [InlineData("Node", "Backups|S3|Sql", "hosts add these to a member")]
    [InlineData("Node|Backups|Sql|S3", "Api.*|Client", "the engine knows no API")]
    [InlineData(
        "Api(.Etcd|.Consul(.Agent)?|.ZooKeeper)?|Dashboard",
        "Node|Consensus|Client",
        "an API sees only IKvStore"
    )]
    [InlineData("Api(.Etcd|.Consul|.ZooKeeper)?", "Api..+", "only hosts compose the protocols")]
    [InlineData("Api.Consul.Agent", "Api.Etcd|Api.ZooKeeper", "the agent speaks only Consul's API")]
    [InlineData("Embedded|TestKit", "Api.Consul|Api.ZooKeeper|Dashboard|S3|Sql", "applications would have to ship it")]
    [InlineData("Cli", "Api.*", "paxosctl contains no web server")]
    [InlineData("Cli", "Akka", "paxosctl compiles only the formats of that package")]
    [InlineData("(Consensus|Kv).Tests", "Api.*|Client", "a test of the core must build quickly")]
    [InlineData(".*", ".*Tests", "shared helpers belong in Testing")]
    public void A_project_does_not_build(string projects, string forbidden, string reason)
    {
        var selected = Projects.Keys.Where(name => Regex.IsMatch(name, $"^({projects})$")).ToList();
        var violations =
            from project in selected
            from dependency in DependenciesOf(project)
            where Regex.IsMatch(dependency, $"^({forbidden})$")
            select $"{project} must not depend on {dependency}, because {reason}";

        Assert.NotEmpty(selected);
        Assert.True(!violations.Any(), string.Join('\n', violations));
    }

    /// <summary>The commands of all protocols are in Kv, so no project reference can hold this border.</summary>
    [Fact]
    public void The_shared_api_uses_no_type_of_a_protocol()
    {
        using var file = new PEReader(File.OpenRead(typeof(ApiHosting).Assembly.Location));
        var metadata = file.GetMetadataReader();
        var used = metadata.TypeReferences.Select(type =>
            metadata.GetString(metadata.GetTypeReference(type).Namespace)
        );

        Assert.Contains("PaxosStore.Kv", used);
        Assert.All(used, name => Assert.DoesNotMatch("Consul|Znodes|ZooKeeper|Etcd|Protobuf", name));
    }

    [Fact]
    public void An_embedded_member_restores_no_optional_or_prerelease_package()
    {
        var assets = JsonNode.Parse(Repository.Read("src/PaxosStore.Embedded/obj/project.assets.json"))!;
        var packages = assets["libraries"]!
            .AsObject()
            .Where(library => (string?)library.Value!["type"] == "package")
            .Select(library => library.Key);

        // Each entry is NAME/VERSION, and only the version of a prerelease has a dash.
        Assert.Contains(packages, package => package.StartsWith("Akka/", StringComparison.Ordinal));
        Assert.All(packages, package => Assert.DoesNotMatch("(?i)consul|zookeeper|yarp|arsoft|dns|aws|/.*-", package));
    }

    /// <summary>A package's nuspec gets the ranges with which its project is restored.</summary>
    [Theory]
    [InlineData("Node")]
    [InlineData("Sql")]
    public void A_package_accepts_no_Akka_beyond_the_line_that_we_have_read(string project)
    {
        var assets = JsonNode.Parse(Repository.Read($"src/{Prefix}{project}/obj/project.assets.json"))!;
        var ranges = assets["project"]!["frameworks"]!["net10.0"]!["dependencies"]!
            .AsObject()
            .Where(package => package.Key.StartsWith("Akka", StringComparison.Ordinal))
            .Select(package => (string?)package.Value!["version"]);

        Assert.NotEmpty(ranges);
        Assert.All(ranges, range => Assert.Matches(@", 1\.5\.\d+\]$", range));
    }

    [Theory]
    [InlineData("sql", "Sql")]
    [InlineData("AWSSDK", "S3")]
    public void Only_one_product_references_an_optional_library(string library, string owner)
    {
        var users = Projects
            .Keys.Where(project => Directory.Exists(Path.Combine(Repository.Root, "src", Prefix + project)))
            .Where(project =>
                Items(project, "PackageReference")
                    .Any(name => name.Contains(library, StringComparison.OrdinalIgnoreCase))
            );

        Assert.Equal([owner], users);
    }

    /// <summary>A linked file would cross a border without a reference.</summary>
    [Fact]
    public void Only_these_files_are_compiled_by_another_project()
    {
        var linked =
            from project in Projects.Keys
            from file in Items(project, "Compile")
            where file.Contains("..", StringComparison.Ordinal)
            select (project, file.Split('/', 3)[^1]);

        Assert.Equal(
            [
                ("Cli", "Admin/EntryWire.cs"),
                ("Cli", "Downing/Answer.cs"),
                ("Cli", "Downing/DowningJson.cs"),
                ("Cli", "Downing/Roster.cs"),
                ("Cli", "KeyLayout.cs"),
                ("Cli", "Persistence/Head.cs"),
                ("Cli", "Persistence/StreamKeys.cs"),
                ("Cli", "Persistence/StreamValue.cs"),
                ("Cli", "Sessions/LeaseKey.cs"),
                ("Client", "Dialer.cs"),
                ("Client", "OfflineChain.cs"),
                ("Client", "Tls/*.cs"),
                ("Embedded", "ClientFactory.cs"),
                ("Embedded", "Hosting/ClientCertificates.cs"),
                ("Embedded.Benchmark", "Benchmarks/Reports/Table.cs"),
                ("S3", "Dialer.cs"),
                ("S3", "OfflineChain.cs"),
                ("Tools", "Patroni/PatroniCluster.cs"),
                ("Tools", "Patroni/PatroniMember.cs"),
            ],
            linked.Order()
        );
    }

    private static string NameOf(string file) => Path.GetFileNameWithoutExtension(file)[Prefix.Length..];

    private static IEnumerable<string> DependenciesOf(string project) =>
        Items(project, "ProjectReference")
            .Where(file => file.Contains(Prefix, StringComparison.Ordinal))
            .Select(NameOf)
            .SelectMany(direct => DependenciesOf(direct).Append(direct))
            .Distinct();

    private static IEnumerable<string> Items(string project, string kind) =>
        XDocument.Load(Projects[project]).Descendants(kind).Select(item => (string?)item.Attribute("Include") ?? "");
}
