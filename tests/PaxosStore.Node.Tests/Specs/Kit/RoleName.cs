namespace PaxosStore.Node.Tests.Specs.Kit;

/// <summary>Names one node of a scenario.</summary>
public readonly record struct RoleName(string Name)
{
    public override string ToString() => Name;
}
