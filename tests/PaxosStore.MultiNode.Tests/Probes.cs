using Akka.Actor;
using Akka.TestKit;
using Akka.TestKit.Xunit2;

namespace PaxosStore.MultiNode.Tests;

/// <summary>Creates the probes of Akka.TestKit.Xunit2 in the ActorSystem of a node.</summary>
internal static class Probes
{
    /// <summary>Lets a probe start on a busy machine.</summary>
    public const string Hocon = "akka.test.testkit.startup-timeout = 60s";

    public static TestProbe Create(ActorSystem system) => new(system, new XunitAssertions());
}
