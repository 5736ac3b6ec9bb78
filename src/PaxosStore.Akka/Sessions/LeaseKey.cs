using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>
/// The key of a lease, which is the name that Akka gives to it. Different work can have the same name, such as the
/// singletons <c>cleanup</c> of two roles. So the value ends with the holder's <see cref="LeaseHolder.Scope"/>, and
/// whoever finds the name taken by another scope uses the key <c>NAME#SCOPE</c>.
/// </summary>
/// <remarks>
/// A scope never has both keys. It gets the plain key only while its own is missing, and its own only while another
/// scope has the plain one. A holder without a scope keeps all others out.
/// </remarks>
internal sealed record LeaseKey(string Name, string? Scope)
{
    private const string ScopeMark = " #";

    public IReadOnlyList<Bytes> Candidates => Scope is null ? [Name] : [Name, OwnKey];

    private string OwnKey => $"{Name}#{Scope}";

    public static string OwnerOf(Entry entry) => entry.Value.ToString().Split(' ')[0];

    public string NewValue(string owner) => $"{owner} {Guid.NewGuid():N}{(Scope is null ? "" : ScopeMark + Scope)}";

    /// <summary>Returns the transaction that tries to create the key, and reads the entries that may hold it.</summary>
    /// <param name="value">The value.</param>
    /// <param name="leaseId">The session.</param>
    /// <param name="namesake">The entry of another scope that was seen under the plain key, if any.</param>
    public Transaction Create(string value, long leaseId, Entry? namesake)
    {
        var (key, premise) = namesake is null
            ? (Name, Condition.Missing(Name))
            : (OwnKey, Condition.Value(Name, namesake.Value));
        return Scope is null
            ? Transaction
                .If(premise)
                .Then(Operation.Put(key, value, leaseId), Operation.Get(key))
                .Else(Operation.Get(key))
            : Transaction
                .If(premise, Condition.Missing(OwnKey))
                .Then(Operation.Put(key, value, leaseId), Operation.Get(key))
                .Else(Operation.Get(OwnKey), Operation.Get(Name));
    }

    /// <summary>Whether an entry that <see cref="Create"/> has read holds the lease for this scope.</summary>
    public bool IsHeldBy(Entry entry)
    {
        var value = entry.Value.ToString();
        return Scope is null
            || entry.Key == OwnKey
            || !value.Contains(ScopeMark, StringComparison.Ordinal)
            || value.EndsWith(ScopeMark + Scope, StringComparison.Ordinal);
    }
}
