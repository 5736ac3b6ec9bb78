using PaxosStore.Consensus;
using PaxosStore.Node.Hosting;
using PaxosStore.Node.Runtime;

namespace PaxosStore.Node.Tests;

/// <summary>The compiler does not check the names in <c>akka.conf</c>.</summary>
public sealed class AkkaConfigTests
{
    [Theory]
    [InlineData(Role.Facade)]
    [InlineData(Role.Proposer)]
    [InlineData(Role.Acceptor)]
    public void The_resource_deploys_a_role_under_its_name(Role role)
    {
        var deployments = AkkaConfig.For(TestMember.Settings(), throttler: false).GetConfig("akka.actor.deployment");

        var path = $"/{AkkaNames.RootActor}/{Routes.GetActorName(role)}";
        Assert.Equal("akka.inline", deployments.GetString($"\"{path}\".dispatcher"));
    }
}
