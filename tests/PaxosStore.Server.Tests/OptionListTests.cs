using System.Reflection;
using PaxosStore.Server.Agent;

namespace PaxosStore.Server.Tests;

/// <summary>An option that its class declares and does not list would be an unknown flag.</summary>
public sealed class OptionListTests
{
    [Fact]
    public void The_server_lists_every_declared_option() =>
        Assert.Equal(
            GetDeclared(typeof(NodeOptions), typeof(TlsOptions), typeof(OptionTable), typeof(ZooKeeperFlags)),
            OptionTable.All.Select(option => option.Name)
        );

    [Fact]
    public void The_agent_lists_every_declared_option() =>
        Assert.Equal(
            [.. GetDeclared(typeof(AgentFlags)), OptionTable.Level.Name, OptionTable.LogsJson.Name],
            AgentFlags.All.Select(option => option.Name)
        );

    private static IEnumerable<string> GetDeclared(params Type[] classes) =>
        classes
            .SelectMany(type => type.GetFields(BindingFlags.Static | BindingFlags.Public | BindingFlags.NonPublic))
            .Select(field => field.GetValue(null))
            .OfType<ConfigOption>()
            .Select(option => option.Name);
}
