using System.Collections.Immutable;
using System.Reflection;
using System.Text;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.History;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Mvcc;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Space;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Simulator.FullSystem;

/// <summary>
/// Generates any command from the parameters of its constructor, and throws for a parameter type that it does not know.
/// Values come from small pools, from the current state, or from the extremes of their type.
/// </summary>
internal sealed class CommandGenerator
{
    private static readonly Type[] ConcreteTypes =
    [
        .. typeof(KvCommand)
            .Assembly.GetTypes()
            .Where(type => !type.IsAbstract)
            .OrderBy(type => type.FullName, StringComparer.Ordinal),
    ];

    private static readonly byte[] EveryByte = [.. Enumerable.Range(0, 256).Select(value => (byte)value)];

    private static readonly string[] ExtremeNames =
    [
        "",
        "A",
        "\0",
        "\uFFFD",
        "a\0a",
        "\U0010FFFF",
        "\u0130",
        "root",
        "consul-a",
        CatalogCheck.NodeAlive,
        AclPolicy.DefaultName,
        AclPolicy.Management.Id,
        AclToken.Anonymous.Accessor,
        Encoding.Latin1.GetString(EveryByte),
        new('x', 2_100),
        new('y', 4_100),
    ];

    private static readonly string[] Paths =
    [
        "/",
        "/a",
        "/a",
        "/a",
        "/a/",
        "/a/b",
        "/b",
        "/zookeeper",
        "/zookeeper/quota/a",
        "/zookeeper/quota/zookeeper_stats",
        "/zookeeper/quota/a/zookeeper_limits",
        "/zookeeper/quota/a/zookeeper_stats",
    ];

    private static readonly MethodInfo ArrayMethod = typeof(CommandGenerator).GetMethod(
        nameof(NextArray),
        BindingFlags.NonPublic | BindingFlags.Instance
    )!;

    private readonly Random _random;
    private readonly Func<KvView> _getView;
    private readonly int _extremeOdds;
    private int _depth;

    public CommandGenerator(Random random, Func<KvView> getView)
    {
        _random = random;
        _getView = getView;
        _extremeOdds = Pick(2, 5, 15);
    }

    private KvView View => _getView();

    public static Type[] Subtypes(Type type) => Array.FindAll(ConcreteTypes, type.IsAssignableFrom);

    public T Pick<T>(params ReadOnlySpan<T> values) => values[_random.Next(values.Length)];

    public bool OneIn(int odds) => _random.Next(odds) == 0;

    public KvCommand NextCommand(Type type)
    {
        var caller = OneIn(10) ? new Caller(NextName(), View.Auth.Revision) : Caller.Member;
        caller = OneIn(20) ? Caller.Guest(Pick(Enum.GetValues<ClientApi>())) : caller;
        var origin = OneIn(3) ? null : (Author)Next(typeof(Author))!;
        return (KvCommand)Next(type)! with { Caller = caller, Origin = origin };
    }

    public object? Next(Type type, string? name = null) =>
        type switch
        {
            { IsEnum: true } => Pick<object>([.. Enum.GetValues(type).Cast<object>()]),
            { IsAbstract: true } => Next(Pick(Subtypes(type))),
            _ when Nullable.GetUnderlyingType(type) is { } inner => OneIn(3) ? null : Next(inner, name),
            _ when type == typeof(bool) => OneIn(2),
            _ when type == typeof(int) => IsExtreme() ? Pick(int.MinValue, 0, 1, int.MaxValue) : Pick(-1, 60_000),
            _ when type == typeof(long) => NextNumber(name),
            _ when type == typeof(ulong) => Pick(0UL, 1UL, ulong.MaxValue),
            _ when type == typeof(TimeSpan) => new TimeSpan(IsExtreme() ? NextExtreme() : Pick(0, 2, 60) * 10_000_000L),
            _ when type == typeof(string) => NextText(name),
            _ when type == typeof(ReadOnlyMemory<byte>) => new ReadOnlyMemory<byte>(NextBytes()),
            _ when type == typeof(ImmutableSortedDictionary<string, string>) => NextArray<string>(name)
                .Distinct()
                .ToImmutableSortedDictionary(key => key, _ => "", StringComparer.Ordinal),
            _ when type == typeof(ImmutableArray<AclEntry>) && !IsExtreme() => ZnodeAcl.Open,
            _ when type == typeof(AclId) && !IsExtreme() => Pick(
                AclId.Anyone,
                AclId.Super,
                new AclId("auth", ""),
                new AclId("digest", "a:" + NextName())
            ),
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(ImmutableArray<>) => ArrayMethod
                .MakeGenericMethod(type.GenericTypeArguments)
                .Invoke(this, [name]),
            _ when type.Assembly == typeof(KvCommand).Assembly => Refine(Construct(type)),
            _ => throw new NotSupportedException($"{type} has no generator. Add one to {nameof(CommandGenerator)}."),
        };

    private object Construct(Type type)
    {
        var constructor = type.GetConstructors().Single();
        return constructor.Invoke([.. constructor.GetParameters().Select(p => Next(p.ParameterType, p.Name))]);
    }

    // Sets optional properties and the state-dependent values that a command needs to succeed. Puts and deletes use
    // only the user key space, because a member never proposes raw writes to other key spaces.
    private object Refine(object value) =>
        value switch
        {
            PutOp put => put with
            {
                Lease = OneIn(2) ? 0 : NextNumber("Id"),
                TtlSeconds = OneIn(4) ? NextNumber("TtlSeconds") : 0,
                PreviousKv = OneIn(2),
                IgnoreValue = OneIn(8),
                IgnoreLease = OneIn(8),
            },
            DeleteRangeOp delete => delete with { PreviousKvs = OneIn(2) },
            RestoreOffer when !IsExtreme() => new RestoreOffer(Pick(1UL, 2UL), 100, 100, IsMigration: false),
            RangeOp range => range with
            {
                Limit = NextNumber(),
                Revision = OneIn(2) ? 0 : NextNumber(),
                Order = Pick(Enum.GetValues<SortOrder>()),
                Target = Pick(Enum.GetValues<SortTarget>()),
                KeysOnly = OneIn(4),
                CountOnly = OneIn(4),
                MinModRevision = NextNumber(),
            },
            Permission grant => grant with { Range = grant.Range with { Space = Pick(Enum.GetValues<KeySpace>()) } },
            EntryContent content => content with
            {
                Flags = Pick(0UL, ulong.MaxValue),
                Acl = (ImmutableArray<AclEntry>)Next(typeof(ImmutableArray<AclEntry>))!,
                IsContainer = OneIn(3),
                NextSequence = (int)Next(typeof(int))!,
            },
            RevertStep step when OneIn(3) => step with { Content = null },
            RevertStep { Content.Flags: > 0 } step => step with
            {
                Expiry = new Expiry(step.Name.Length, new TimeSpan(step.SeenRevision), TimeSpan.MaxValue),
            },
            AclToken token => token with
            {
                Grants = NextArray<AclGrant>(null),
                AuthMethod = OneIn(2) ? "" : NextName(),
            },
            AclPolicy policy => policy with { Datacenters = NextArray<string>(null) },
            UserAddCommand user when OneIn(3) => user with { PasswordHash = null },
            CatalogRegisterCommand register when OneIn(3) => register with { Service = null },
            _ when IsExtreme() => value,
            ConsulKvOp op => op with { Verb = Pick(op.Verb, ConsulVerb.Set, ConsulVerb.Lock) },
            CatalogOp op => op with { Verb = Pick(ConsulVerb.Set, ConsulVerb.Set, ConsulVerb.Delete) },
            RoleRevokeCommand when View.Auth.Roles.Values.FirstOrDefault(r => !r.Permissions.IsEmpty) is { } role =>
                new RoleRevokeCommand(role.Name, role.Permissions[0].Range),
            LeaseRevokeCommand when View.LeaseIds() is [var id, ..] => new LeaseRevokeCommand(id),
            LeaseRevokeUnusedCommand => new LeaseRevokeUnusedCommand([.. View.LeaseIds().Take(2)]),
            RevertCommand revert when OneIn(2) => revert with { Space = KeySpace.User },
            RevertCommand revert => new RevertCommand(KeySpace.Znodes, [.. revert.Steps.Select(ForZnode)])
            {
                Ids = NextArray<AclId>(null),
            },
            PrefixQuota quota => quota with
            {
                Space = Pick(KeySpace.User, KeySpace.Znodes),
                Prefix = Pick("a", "b", "/", "/a", "/a/b"),
                Limit = new Footprint(Pick(0, 600, 3_000), Pick(600, 3_000)),
            },
            QuotaRemoveCommand when View.Quotas.All is [var set, ..] => new QuotaRemoveCommand(set.Space, set.Prefix),
            ConsulRootCommand => new ConsulRootCommand(Pick("", "a/")),
            RegisterClientCommand => new RegisterClientCommand(Pick(1, 2)),
            NumberedWriteCommand write => write with { ClientId = Pick(1, 2), Number = _random.Next(1, 20) },
            AuthenticateCommand signIn => signIn with { SeenRevision = View.Auth.Revision },
            ZnodeCreate create => create with { TtlMs = create.Mode < CreateMode.Ttl ? -1 : Pick(1, (1L << 40) - 1) },
            ZnodeSession => SessionOf(Pick<long>([.. ZnodeSession.All(View).DefaultIfEmpty()])),
            CatalogRunner runner => runner with
            {
                Since = Find(CatalogKeys.Runner(runner.Member))?.CreateRevision ?? 0,
            },
            CheckStatusCommand status => status with
            {
                Definition = Find(CatalogKeys.Of(CatalogKeys.Checks, status.Node, status.CheckId))?.ModRevision ?? 0,
            },
            _ => value,
        };

    private RevertStep ForZnode(RevertStep step)
    {
        var path = Pick(Paths);
        return step with
        {
            Name = Encoding.UTF8.GetBytes(path),
            SeenRevision = View.Find(ZnodeKeys.Node(path))?.ModRevision ?? 0,
        };
    }

    private ZnodeSession SessionOf(long id) => new(id, Find(ZnodeKeys.Session(id))?.ModRevision ?? 0);

    private KeyVersion? Find(byte[] key) => KeyTree.Find(View.Root, key);

    private ImmutableArray<T> NextArray<T>(string? name)
    {
        var count = _depth > 2 ? 0 : Pick(0, 0, 1, 1, 1, 2, 3);
        _depth++;
        var items = Enumerable.Range(0, count).Select(_ => (T)Next(typeof(T), name)!).ToImmutableArray();
        _depth--;
        return OneIn(8) ? items.AddRange(items) : items;
    }

    private bool IsExtreme() => OneIn(_extremeOdds);

    private long NextExtreme() =>
        Pick(long.MinValue, long.MinValue + 1, -1, 0, 1, int.MaxValue, long.MaxValue - 1, long.MaxValue);

    private long NextNumber(string? name = null) =>
        name switch
        {
            _ when IsExtreme() => NextExtreme(),
            "Id" or "Ids" or "Session" => Pick<long>([0, .. View.Leases.Keys]),
            _ => Pick(0, 2, 3_000, View.Revision - 1, View.Revision),
        };

    private string NextText(string? name) =>
        name switch
        {
            "Path" => IsExtreme() ? Pick("", "/", "/a/") + NextName() : Pick(Paths),
            "ServiceId" or "CheckId" or "PasswordHash" when OneIn(3) => "",
            _ => NextName(),
        };

    private string NextName()
    {
        if (!IsExtreme())
        {
            return Pick("a", "a", "a", "b");
        }

        return OneIn(60) ? new string('z', Pick(32_768, 32_769, 65_536)) : Pick(ExtremeNames);
    }

    private byte[] NextBytes() =>
        IsExtreme()
            ? Pick<byte[]>([], [], [0], [0, 0], [255], [(byte)_random.Next(256)], EveryByte)
            : Encoding.UTF8.GetBytes(NextName());
}
