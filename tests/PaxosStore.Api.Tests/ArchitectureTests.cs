using System.Reflection;
using System.Text.RegularExpressions;
using NetArchTest.Rules;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Api.Tests;

/// <summary>Keeps the folders of each API project in layers. A layer may use only the layers before it.</summary>
public partial class ArchitectureTests
{
    public static TheoryData<string, string> Projects { get; } =
        new()
        {
            { "PaxosStore.Api", "Diagnostics Time Memory Replies Requests Access Listening Health" },
            { "PaxosStore.Api.Etcd", "Metrics Translation Calls Json Routing Recipes Watching Admin Services Http" },
            {
                "PaxosStore.Api.Consul",
                "Json Model Filtering AgentSupport Calls State Acl Queries Checks Dns Endpoints Http"
            },
            { "PaxosStore.Api.ZooKeeper", "Wire Admin" },
        };

    [GeneratedRegex(@"^namespace ([\w.]+);", RegexOptions.Multiline)]
    private static partial Regex Namespace { get; }

    [GeneratedRegex(
        @"^(?:public|internal)[a-z ]* (?:class|struct|record|interface|enum) (\w+)",
        RegexOptions.Multiline
    )]
    private static partial Regex Declaration { get; }

    [Theory]
    [MemberData(nameof(Projects))]
    public void No_layer_uses_a_later_layer(string path, string order)
    {
        var library = Assembly.Load(path);
        var types = Types.InAssembly(library);
        var folders = FindTypesByFolder(path, library);
        var layers = order.Split(' ');
        Assert.Equal(layers.Order(), folders.Select(folder => folder.Key).Order());

        var violations = new List<string>();
        foreach (var (index, layer) in layers[..^1].Index())
        {
            var own = folders[layer].ToHashSet();
            var result = types
                .That()
                .MeetCustomRule(type => own.Contains(type.FullName.Split('/')[0]))
                .ShouldNot()
                .HaveDependencyOnAny([.. layers[(index + 1)..].SelectMany(later => folders[later])])
                .GetResult();
            violations.AddRange(result.FailingTypes.Select(type => $"{type.FullName}: {type.Explanation}"));
        }

        Assert.True(violations.Count == 0, string.Join('\n', violations));
    }

    /// <summary>The shared layers have one namespace, so only the source tells the folder of a type.</summary>
    private static ILookup<string, string> FindTypesByFolder(string path, Assembly library)
    {
        var compiled = library.GetTypes().Select(type => type.FullName!).ToLookup(name => name.Split('`')[0]);
        var declared =
            from folder in new DirectoryInfo(Path.Combine(Repository.Root, "src", path)).GetDirectories()
            where folder.Name is not ("bin" or "obj")
            from file in folder.GetFiles("*.cs", SearchOption.AllDirectories)
            let source = File.ReadAllText(file.FullName)
            from match in Declaration.Matches(source)
            from type in compiled[$"{Namespace.Match(source).Groups[1]}.{match.Groups[1]}"]
            select (Folder: folder.Name, Type: type);
        return declared.ToLookup(found => found.Folder, found => found.Type);
    }
}
