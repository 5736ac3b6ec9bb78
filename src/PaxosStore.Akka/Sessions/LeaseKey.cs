using PaxosStore.Client;

namespace PaxosStore.AkkaNet.Sessions;

/// <summary>
/// The key of a lease, which is the name that Akka gives to it. Different work can have the same name, such as the
/// singletons <c>cleanup</c> of two roles. So the value ends with the holder's <see cref="ScopeOf">scope</see>, and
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

    /// <summary>Returns how Akka begins the name of a singleton's lease. The path of its manager follows.</summary>
    public static string SingletonPrefix(string system) => $"{system}-singleton-";

    /// <summary>Returns how Akka begins the name of a shard's lease. Its type, a hyphen and its ID follow.</summary>
    public static string ShardPrefix(string system) => $"{system}-shard-";

    /// <param name="role">The role, or an empty text.</param>
    /// <param name="region">The actor name of a shard's region; null for a singleton.</param>
    public static string ScopeOf(string role, string? region) =>
        Uri.EscapeDataString(role) + (region is null ? "" : $"/{region}");

    /// <summary>Returns what holds a lease; null unless that is a singleton or a shard of the given system.</summary>
    public static HeldWork? Parse(string leasePrefix, string system, Entry entry)
    {
        var scope = entry.Value.ToString().Split(ScopeMark, 2) is [_, var text] ? text : "";
        var name = entry.Key.ToString()[leasePrefix.Length..];
        var parts = Array.ConvertAll(scope.Split('/', 2), Uri.UnescapeDataString);
        if (name.StartsWith(ShardPrefix(system), StringComparison.Ordinal))
        {
            // Without a scope, a hyphen in the shard's ID would pass for a part of the type.
            var shard = name[ShardPrefix(system).Length..];
            var type = parts is [_, var region] ? region : shard[..Math.Max(0, shard.LastIndexOf('-'))];
            return new HeldWork(IsShard: true, type, parts[0]);
        }

        var root = $"{SingletonPrefix(system)}akka://{system}";
        return name.StartsWith(root, StringComparison.Ordinal)
            ? new HeldWork(IsShard: false, name[root.Length..].Split('#')[0], parts[0])
            : null;
    }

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

/// <summary>The work that a lease protects.</summary>
/// <param name="IsShard">Whether it is a shard, or else a singleton.</param>
/// <param name="Name">The shard's type, or the path of the singleton's manager.</param>
/// <param name="Role">Its role, or an empty text.</param>
internal sealed record HeldWork(bool IsShard, string Name, string Role);
