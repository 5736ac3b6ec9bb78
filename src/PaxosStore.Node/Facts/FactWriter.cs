namespace PaxosStore.Node.Facts;

/// <summary>
/// The right to change one immutable fact. Only its owner gets this object; all others read <see cref="MemberFacts"/>.
/// </summary>
internal sealed class FactWriter<T>(T initial, FactChanges changes)
{
    // A reference, so that no reader sees half of a struct.
    private volatile object? _value = initial;

    public T Value => (T)_value!;

    /// <summary>Replaces the fact. Publishing the same instance again takes no lock.</summary>
    public void Publish(T value)
    {
        object? next = value;
        if (next != _value)
        {
            _value = next;
            changes.Notify();
        }
    }
}
