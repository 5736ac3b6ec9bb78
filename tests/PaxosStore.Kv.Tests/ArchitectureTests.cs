using System.Reflection;
using NetArchTest.Rules;
using PaxosStore.Kv.Space;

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
        $"{Root}.Retired",
        $"{Root}.Audit",
    ];

    // The rules of space share a namespace, but they measure, count and decide in different layers.
    private static readonly Dictionary<Type, string> SpaceLayers = new()
    {
        [typeof(Footprint)] = $"{Root}.Primitives",
        [typeof(PrefixQuota)] = $"{Root}.Primitives",
        [typeof(PrefixUsage)] = $"{Root}.Primitives",
        [typeof(AddedData)] = $"{Root}.Mvcc",
        [typeof(ExemptGrowth)] = $"{Root}.Mvcc",
        [typeof(PrefixCounters)] = $"{Root}.Mvcc",
        [typeof(PrefixQuotas)] = $"{Root}.Mvcc",
        [typeof(Quota)] = $"{Root}.Machine",
        [typeof(QuotaRule)] = $"{Root}.Machine",
        [typeof(StoreDivision)] = $"{Root}.Machine",
        [typeof(StoreUsage)] = $"{Root}.Machine",
        [typeof(QuotaRemoveCommand)] = Root,
        [typeof(QuotaSetCommand)] = Root,
        [typeof(QuotaTable)] = Root,
    };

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
                .MeetCustomRule(type => LayerOf(Library.GetType(type.FullName.Replace('/', '+'))) == layer)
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
    public void Every_type_is_in_a_layer()
    {
        var layers = Library
            .GetTypes()
            .Select(LayerOf)
            .Where(name => name.StartsWith("PaxosStore", StringComparison.Ordinal));

        Assert.Equal(Layers.Order(), layers.Distinct().Order());
    }

    [Fact]
    public void The_state_machine_uses_only_the_base_class_library() =>
        Assert.All(Library.GetReferencedAssemblies(), assembly => Assert.StartsWith("System", assembly.Name));

    private static IEnumerable<string> TypesOf(string layer) =>
        Library.GetTypes().Where(type => LayerOf(type) == layer && !type.IsNested).Select(type => type.FullName!);

    private static string LayerOf(Type? type) =>
        type switch
        {
            null => "",
            { DeclaringType: { } outer } => LayerOf(outer),
            _ => SpaceLayers.GetValueOrDefault(type) ?? type.Namespace ?? "",
        };
}
