using System.Reflection;
using NetArchTest.Rules;

namespace PaxosStore.Node.Tests;

/// <summary>Enforces the layers that the README of <c>PaxosStore.Node</c> describes.</summary>
public class ArchitectureTests
{
    private const string Root = "PaxosStore.Node";

    // A layer may use only the layers before it. PaxosMember puts all of them together.
    private static readonly string[] Layers =
    [
        Root,
        $"{Root}.Network.Tls",
        $"{Root}.Network.Wire",
        $"{Root}.Runtime",
        $"{Root}.Disk.Values",
        $"{Root}.Disk.Storage",
        $"{Root}.Disk.Journal",
        $"{Root}.Disk.History",
        $"{Root}.Disk.Snapshots",
        $"{Root}.Rules.Requests",
        $"{Root}.Rules",
        $"{Root}.Network.Transport",
        $"{Root}.Hosting",
        $"{Root}.Lifecycle.Joining",
        $"{Root}.Lifecycle.Fencing",
        $"{Root}.Lifecycle.Startup",
        $"{Root}.Facade",
        $"{Root}.Lifecycle.Maintenance",
        $"{Root}.Lifecycle.Reporting",
        $"{Root}.Actors",
    ];

    private static readonly Assembly Library = typeof(PaxosMember).Assembly;

    [Fact]
    public void No_layer_uses_a_later_layer()
    {
        var violations = new List<string>();
        foreach (var (index, layer) in Layers[..^1].Index())
        {
            var result = Types
                .InAssembly(Library)
                .That()
                .ResideInNamespaceMatching($"^{layer}$")
                .And()
                .DoNotHaveName(nameof(PaxosMember))
                .ShouldNot()
                .HaveDependencyOnAny([.. Layers[(index + 1)..].SelectMany(TypesOf)])
                .GetResult();
            violations.AddRange(result.FailingTypes.Select(type => $"{type.FullName}: {type.Explanation}"));
        }

        Assert.True(violations.Count == 0, string.Join('\n', violations));
    }

    [Fact]
    public void Every_namespace_is_a_layer()
    {
        var namespaces = Library
            .GetTypes()
            .Select(type => type.Namespace ?? "")
            .Where(name => name.StartsWith("PaxosStore", StringComparison.Ordinal));

        Assert.Equal(Layers.Order(), namespaces.Distinct().Order());
    }

    private static IEnumerable<string> TypesOf(string layer) =>
        Library.GetTypes().Where(type => type.Namespace == layer && !type.IsNested).Select(type => type.FullName!);
}
