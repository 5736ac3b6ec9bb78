using System.Reflection;
using System.Text.RegularExpressions;
using NetArchTest.Rules;
using PaxosStore.Node.Actors;
using PaxosStore.Node.Disk.Storage;
using PaxosStore.Node.Facts;
using PaxosStore.Node.Rules;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests;

/// <summary>Enforces the layers that the README of <c>PaxosStore.Node</c> describes.</summary>
public class ArchitectureTests
{
    private const string Root = "PaxosStore.Node";

    // A layer may use only the layers before it. PaxosMember puts all of them together.
    private static readonly string[] Layers =
    [
        $"{Root}.Hocon",
        Root,
        $"{Root}.Network.Tls",
        $"{Root}.Network.Wire",
        $"{Root}.Facts",
        $"{Root}.Runtime",
        $"{Root}.Disk.Values",
        $"{Root}.Disk.Storage",
        $"{Root}.Disk.Journal",
        $"{Root}.Disk.History",
        $"{Root}.Disk.Snapshots",
        $"{Root}.Disk",
        $"{Root}.Lifecycle.Migrations",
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

    [Fact]
    public void Rules_and_facts_use_no_Akka_and_send_nothing() =>
        Assert.Empty(
            FindUsers($@"^{Root}\.(Rules|Facts)\.", "Akka", typeof(Routes).FullName!, typeof(MemberContext).FullName!)
        );

    [Fact]
    public void The_role_actors_read_no_shared_facts_and_hold_no_policy()
    {
        Type[] forbidden =
        [
            typeof(MemberContext),
            typeof(MemberFacts),
            typeof(MemberSettings),
            typeof(MemberServices),
            typeof(DiskLimits),
            typeof(SnapshotSchedule),
            typeof(Erasure),
            typeof(ChecksumLedger),
            typeof(Promotion),
        ];

        Assert.Empty(
            FindUsers(@"\.(Proposer|Acceptor|Learner|KvFacade)Actor$", [.. forbidden.Select(type => type.FullName!)])
        );
    }

    [Fact]
    public void Only_the_composition_of_a_member_reaches_the_writers_of_all_facts() =>
        Assert.Equal(
            [nameof(MemberFacts), nameof(MemberServices), nameof(PaxosMember)],
            FindUsers(Root, typeof(FactWriters).FullName!).Except([nameof(FactWriters)]).Order()
        );

    /// <summary>Returns the names of the types that match a pattern, and use one of some types or namespaces.</summary>
    private static IEnumerable<string> FindUsers(string pattern, params string[] used) =>
        Types
            .InAssembly(Library)
            .That()
            .HaveDependencyOnAny(used)
            .GetTypes()
            .Where(type => Regex.IsMatch(type.FullName, pattern))
            .Select(type => type.FullName.Split('/', '+')[0].Split('.')[^1])
            .Distinct();

    private static IEnumerable<string> TypesOf(string layer) =>
        Library.GetTypes().Where(type => type.Namespace == layer && !type.IsNested).Select(type => type.FullName!);
}
