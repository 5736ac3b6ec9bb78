using System.Collections.Immutable;
using System.Text;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Catalog;

/// <summary>
/// What a rule is about. In permissions the number stands before the name; no record of the catalog begins with one of
/// them.
/// </summary>
public enum AclResource : byte
{
    /// <summary>User keys.</summary>
    Key = 0,

    /// <summary>Services and their checks, by the name of the service.</summary>
    Service = 1,

    /// <summary>Nodes and their own checks.</summary>
    Node = 2,

    /// <summary>Sessions, by the name of their node.</summary>
    Session = 3,

    /// <summary>Events.</summary>
    Event = 4,

    /// <summary>What an agent tells of itself, by the name of its node.</summary>
    Agent = 5,

    /// <summary>The configuration and health of the cluster. It has no name.</summary>
    Operator = 6,

    /// <summary>Tokens and policies. They have no name.</summary>
    Acl = 7,
}

/// <summary>A rule of a policy.</summary>
/// <param name="Resource">What it is about.</param>
/// <param name="Name">The name, or what names begin with.</param>
/// <param name="IsPrefix">Which of the two.</param>
/// <param name="Access">What it allows; nothing is Consul's <c>deny</c>.</param>
public readonly record struct AclRule(AclResource Resource, string Name, bool IsPrefix, Access Access)
{
    /// <summary>
    /// The key that stands for a resource in permissions. Names in the catalog do not differ by case alone, so their
    /// permissions don't.
    /// </summary>
    public static KeyRange KeyOf(AclResource resource, string name) =>
        resource == AclResource.Key
            ? KeyRange.SingleKey(Encoding.UTF8.GetBytes(name))
            : KeyRange.SingleKey(CatalogKeys.Of((byte)resource, name).AsMemory(1..^1)) with
            {
                Space = KeySpace.Catalog,
            };

    internal static AclRule Read(ref ByteReader reader) =>
        new(reader.Enum<AclResource>(), reader.Text(), reader.Flag(), reader.Enum<Access>());

    internal void Write(ByteWriter writer) => writer.Byte((byte)Resource).Text(Name).Flag(IsPrefix).Byte((byte)Access);

    /// <summary>
    /// Turns rules into the ordered permissions of a role. A role can't deny, so the keys are cut at both ends of every
    /// rule, and each piece gets the access of the rule that wins there.
    /// </summary>
    internal static ImmutableArray<Permission> Permissions(IEnumerable<AclRule> rules, IEnumerable<AclRule> defaults)
    {
        var own = new Table(rules);
        var others = new Table(defaults);
        var cuts = new SortedSet<byte[]>(own.Cuts.Concat(others.Cuts), ByteOrder.Instance);
        var permissions = ImmutableArray.CreateBuilder<Permission>();
        foreach (var (start, end) in cuts.Zip(cuts.Skip(1)))
        {
            var access = own.At(start) ?? others.At(start) ?? Access.None;

            // Backups and etcd's clients take an end of one zero byte for no end at all.
            var range = end is [_, 0]
                ? KeyRange.SingleKey(start.AsMemory(1))
                : new KeyRange(start.AsMemory(1), end.AsMemory(1));
            if (access != Access.None)
            {
                permissions.Add(new Permission(access, range with { Space = (KeySpace)start[0] }));
            }
        }

        return permissions.ToImmutable();
    }

    /// <summary>
    /// Rules by their key with its space. Among rules for the same name deny beats write, and write beats read.
    /// </summary>
    private sealed class Table
    {
        private readonly SortedDictionary<byte[], Access> _exact = new(ByteOrder.Instance);
        private readonly SortedDictionary<byte[], Access> _prefixes = new(ByteOrder.Instance);
        private readonly SortedSet<int> _lengths = [];

        public Table(IEnumerable<AclRule> rules)
        {
            foreach (var rule in rules)
            {
                var key = KeyOf(rule.Resource, rule.Name).ToInner().Start.ToArray();
                var table = rule.IsPrefix ? _prefixes : _exact;
                var known = table.GetValueOrDefault(key, rule.Access);
                table[key] = known == Access.None || rule.Access == Access.None ? Access.None : known | rule.Access;
                Cuts.AddRange(key, rule.IsPrefix ? KeyRange.After(key) : [.. key, 0]);
                _lengths.Add(key.Length);
            }
        }

        public List<byte[]> Cuts { get; } = [];

        /// <summary>The exact rule wins, then the longest prefix; null when no rule matches.</summary>
        public Access? At(byte[] key)
        {
            if (_exact.TryGetValue(key, out var access))
            {
                return access;
            }

            foreach (var length in _lengths.Reverse())
            {
                if (length <= key.Length && _prefixes.TryGetValue(key[..length], out access))
                {
                    return access;
                }
            }

            return null;
        }
    }
}
