using Akka.Actor;

namespace PaxosStore.Node.Tests.MultiNode;

/// <summary>A participant of a scenario.</summary>
public sealed record RoleName(string Name)
{
    public override string ToString() => Name;
}

/// <summary>
/// The participants of a scenario, in the terms of Akka's multi-node test kit.
/// </summary>
public sealed class MultiNodeConfig
{
    private readonly List<RoleName> _members = [];

    /// <summary>Gets the cluster members.</summary>
    public IReadOnlyList<RoleName> Members => _members;

    /// <summary>Gets the <c>paxosstore</c> HOCON section for every member.</summary>
    public string CommonConfig { get; init; } = "";

    internal static Address AddressOf(ActorSystem system) => ((ExtendedActorSystem)system).Provider.DefaultAddress;

    /// <summary>Declares a member.</summary>
    public RoleName Role(string name)
    {
        var role = new RoleName(name);
        _members.Add(role);
        return role;
    }
}
