using Akka.Actor.Setup;
using Akka.Hosting;
using Akka.Hosting.Coordination;

namespace PaxosStore.AkkaNet;

/// <summary>Selects <see cref="PaxosLease"/> as a <c>LeaseImplementation</c> in Akka.Hosting's options.</summary>
public sealed class PaxosLeaseOption : LeaseOptionBase
{
    /// <inheritdoc/>
    public override string ConfigPath => PaxosLease.ConfigPath;

    /// <inheritdoc/>
    public override Type Class => typeof(PaxosLease);

    /// <inheritdoc/>
    public override void Apply(AkkaConfigurationBuilder builder, Setup? setup = null) => builder.WithPaxosLease();
}
