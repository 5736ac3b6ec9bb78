using System.Reflection;
using NetArchTest.Rules;

namespace PaxosStore.Kv.Tests;

/// <summary>Enforces the layers that the README of <c>PaxosStore.Kv</c> describes.</summary>
public class ArchitectureTests
{
    private const string Root = "PaxosStore.Kv";

    // A layer may use only the layers before it. The command table lists the commands of all layers.
    private static readonly string[] Layers =
    [
        $"{Root}.Memory",
        $"{Root}.Primitives",
        $"{Root}.Mvcc",
        $"{Root}.Auth",
        $"{Root}.Machine",
        $"{Root}.Watch",
        $"{Root}.Users",
        $"{Root}.Keys",
        $"{Root}.Consul",
        $"{Root}.Znodes",
        $"{Root}.History",
        Root,
        $"{Root}.Snapshot",
        $"{Root}.Restore",
        $"{Root}.Audit",
    ];

    private static readonly Assembly Library = typeof(KvStateMachine).Assembly;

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
                .DoNotHaveName(nameof(CommandTable))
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

    [Fact]
    public void The_state_machine_uses_only_the_base_class_library() =>
        Assert.All(Library.GetReferencedAssemblies(), assembly => Assert.StartsWith("System", assembly.Name));

    private static IEnumerable<string> TypesOf(string layer) =>
        Library.GetTypes().Where(type => type.Namespace == layer && !type.IsNested).Select(type => type.FullName!);
}
