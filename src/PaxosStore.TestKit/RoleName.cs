namespace PaxosStore.TestKit;

/// <summary>Names one node of a scenario.</summary>
/// <param name="Name">The name in the scenario's output, such as <c>first</c>.</param>
public readonly record struct RoleName(string Name)
{
    /// <summary>Returns the name.</summary>
    public override string ToString() => Name;
}
