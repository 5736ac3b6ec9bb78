using System.Collections.Concurrent;
using System.Collections.Immutable;
using System.Reflection;
using System.Text;
using PaxosStore.Kv;
using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Testing.Growth;

/// <summary>
/// Builds any command from the parameters of its constructor, in the forms that a plan has chosen. It throws for a
/// parameter type that it does not know. The first form of each field makes a small command that succeeds.
/// </summary>
internal sealed class CommandBuilder(GrowthPlan plan, Func<KvView> getView)
{
    /// <summary>The name of the records that all commands share.</summary>
    public const string Shared = "a";

    private const int TextForms = 7;
    private const int MaxDepth = 2;

    // The ZooKeeper API allows a connection no more identities.
    private const int MaxIds = 32;

    // Three bytes for each character, and just short enough for a znode's ACL.
    private static readonly string Wide = new('\u4E00', 2_600);
    private static readonly ConcurrentDictionary<int, string> LongTexts = new();
    private static readonly ConcurrentDictionary<Type, Type[]> KnownSubtypes = new();
    private static readonly ConcurrentDictionary<Type, Shape> Shapes = new();

    private readonly Dictionary<string, int> _counters = [];
    private Scale _scale;
    private int _fresh;
    private int _depth;

    /// <summary>Gets the fields that the built commands had, with the number of forms of each.</summary>
    public OrderedDictionary<string, int> Fields { get; } = [];

    private KvView View => getView();

    /// <summary>Returns the concrete types, first those that create something.</summary>
    public static Type[] Subtypes(Type type) =>
        KnownSubtypes.GetOrAdd(type, static type =>
            [
                .. type
                    .Assembly.GetTypes()
                    .Where(other => !other.IsAbstract && other.IsAssignableTo(type))
                    .OrderBy(other =>
                        other != typeof(PutOp) && other != typeof(ZnodeCreate) && other != typeof(WriteCommand)
                    )
                    .ThenBy(other => other.FullName, StringComparer.Ordinal),
            ]
        );

    public static byte[] Encode(KvCommand command) => CommandCodec.Encode(1, 1, 1, command);

    public KvCommand BuildAttack(Scale scale) => Build(plan.Command, GrowthPlan.Attack, scale);

    public KvCommand BuildFiller(Type type, Scale scale) => Build(type, type.Name, scale);

    /// <summary>Returns the scale with the longest lists at which a command fits into a request.</summary>
    /// <param name="filler">The type of a filler, or null for the plan's own command.</param>
    /// <param name="characters">The length of a long text, if one fits.</param>
    /// <param name="maxBytes">The size of the largest request.</param>
    public Scale Fit(Type? filler, int characters, int maxBytes)
    {
        var trial = new CommandBuilder(plan, getView);
        var scale = new Scale(characters, Items: 1);
        while (Measure(scale) > maxBytes && scale.Characters > 1)
        {
            scale = scale with { Characters = scale.Characters / 2 };
        }

        for (var bytes = Measure(scale); ; )
        {
            var larger = scale with { Items = scale.Items * 2 };
            var largerBytes = Measure(larger);
            if (largerBytes > maxBytes || largerBytes < bytes + scale.Items || larger.Items > maxBytes / 32)
            {
                return scale;
            }

            (scale, bytes) = (larger, largerBytes);
        }

        int Measure(Scale at) => Encode(filler is null ? trial.BuildAttack(at) : trial.BuildFiller(filler, at)).Length;
    }

    private KvCommand Build(Type type, string path, Scale scale)
    {
        _scale = scale;
        return (KvCommand)Construct(type, path);
    }

    private int Choose(string path, int forms)
    {
        Fields[path] = forms;
        return plan.Choices.GetValueOrDefault(path);
    }

    private T Choose<T>(string path, params ReadOnlySpan<T> forms) => forms[Choose(path, forms.Length)];

    private object? Next(Type type, string path, string name) =>
        type switch
        {
            _ when type == typeof(ZnodeRights) => ZnodeRights.All,
            _ when type == typeof(Access) => Choose(path, Access.ReadWrite, Access.None),
            { IsEnum: true } => Choose<object>(path, [.. Enum.GetValues(type).Cast<object>()]),
            { IsAbstract: true } => NextSubtype(type, path),
            _ when Nullable.GetUnderlyingType(type) is { } inner => Next(inner, path, name),
            _ when type == typeof(bool) => Choose(path, false, true) != name is "IsNew" or "Grant" or "Enable",
            _ when type == typeof(int) => name == "Version" ? ZnodeOp.AnyVersion : 600_000,
            _ when type == typeof(long) => NextNumber(path, name),
            _ when type == typeof(ulong) => name == "MemberId" ? 1UL : Choose(path, 1UL, (ulong)++_fresh),
            _ when type == typeof(TimeSpan) => Choose(path, TimeSpan.Zero, TimeSpan.FromMinutes(10)),
            _ when type == typeof(string) => name == "Path" ? "/" + NextText(path, name) : NextText(path, name),
            _ when type == typeof(ReadOnlyMemory<byte>) => ToBytes(NextText(path, name)),
            _ when type == typeof(KeyRange) => Choose(path + ".All", 2) == 0
                ? KeyRange.SingleKey(ToBytes(NextText(path, name)))
                : KeyRange.Prefix(default),
            _ when type == typeof(AclId) => Choose(path + ".Scheme", 2) == (name == "Ids" ? 1 : 0)
                ? new AclId("auth", "")
                : new AclId("digest", NextText(path, name) + ":x"),
            _ when type == typeof(ZnodeSession) => ZnodeSession.Find(View, ZnodeSession.All(View).FirstOrDefault())
                ?? default,
            _ when type == typeof(ZnodeStat) => default(ZnodeStat),
            _ when type == typeof(ImmutableSortedDictionary<string, string>) => Enumerable
                .Range(0, Choose(path, 0, _scale.Items))
                .ToImmutableSortedDictionary(key => $"k{key}", _ => "", StringComparer.Ordinal),
            { IsGenericType: true } when type.GetGenericTypeDefinition() == typeof(ImmutableArray<>) => NextList(
                type.GenericTypeArguments[0],
                path,
                name
            ),
            _ when type.Assembly == typeof(KvCommand).Assembly => Construct(type, path),
            _ => throw new NotSupportedException($"{type} has no generator. Add one to {nameof(CommandBuilder)}."),
        };

    private static ReadOnlyMemory<byte> ToBytes(string text) => Encoding.UTF8.GetBytes(text);

    private object NextSubtype(Type type, string path)
    {
        var isOperation = path is GrowthPlan.Attack + ".Op" or GrowthPlan.Attack + ".Ops";
        var subtype = isOperation ? plan.Operation! : Choose<Type>(path, Subtypes(type));
        return Construct(subtype, $"{path}.{subtype.Name}");
    }

    private object Construct(Type type, string path)
    {
        var shape = Shapes.GetOrAdd(type, Shape.Of);
        var value = shape.Constructor.Invoke([
            .. shape.Parameters.Select(parameter =>
                parameter.IsNullable && GrowthPlan.IsOwn(path) && Choose($"{path}.{parameter.Name}.IsNull", false, true)
                    ? null
                    : Next(parameter.Type, $"{path}.{parameter.Name}", parameter.Name)
            ),
        ]);
        foreach (var option in shape.Options.Where(option => Choose($"{path}.{option.Name}.IsSet", false, true)))
        {
            var isFlag = option.PropertyType == typeof(bool);
            option.SetValue(value, isFlag ? true : Next(option.PropertyType, $"{path}.{option.Name}", option.Name));
        }

        return value;
    }

    private object NextList(Type itemType, string path, string name)
    {
        var many = itemType == typeof(AclId) ? Math.Min(MaxIds, _scale.Items) : _scale.Items;
        var items = Array.CreateInstance(itemType, _depth == MaxDepth ? 0 : NextCount(path, many));
        _depth++;
        for (var i = 0; i < items.Length; i++)
        {
            items.SetValue(Next(itemType, path, name), i);
        }

        _depth--;
        var flags = BindingFlags.NonPublic | BindingFlags.Instance;
        return Activator.CreateInstance(
            typeof(ImmutableArray<>).MakeGenericType(itemType),
            flags,
            null,
            [items],
            null
        )!;
    }

    // A filler that creates nothing would hide the records that a cascade can reach.
    private int NextCount(string path, int many) =>
        GrowthPlan.IsOwn(path) ? Choose(path + ".Count", 1, many, 0) : Choose(path + ".Count", 1, many);

    private long NextNumber(string path, string name) =>
        name switch
        {
            "Lease" or "Ids" or "ClientId" or "Number" or "Length" => Choose(path, 1, ++_fresh + 1),
            "Id" or "Session" => Choose(path, 0, 1, new CatalogView(View).Sessions.FirstOrDefault()?.Record.Id ?? 0),
            "TtlMs" => Choose(path, -1, 600_000),
            "TtlSeconds" => 600,
            "SeenRevision" when path.Contains("Steps", StringComparison.Ordinal) => Choose(path, 0, View.Revision),
            "SeenRevision" => View.Auth.Revision,
            "Since" => new CatalogView(View).Runners.FirstOrDefault().Since,
            "Definition" => new CatalogView(View).Check(Shared, Shared)?.ModRevision ?? 0,
            _ => Choose(path, 0, View.Revision),
        };

    /// <summary>Counted names repeat in the fillers and the attack, so that the attack can find records.</summary>
    private string NextText(string path, string name)
    {
        // A token needs both of these to be new.
        var form = (Choose(path, TextForms) + (name is "Accessor" or "Secret" ? 2 : 0)) % TextForms;
        return form switch
        {
            0 => Shared,
            1 => "",
            2 => $"new{++_fresh}",
            3 => $"n{_counters[path] = _counters.GetValueOrDefault(path) + 1}",
            4 => LongTexts.GetOrAdd(_scale.Characters, static length => new string('x', length)),
            5 => Wide,
            _ => $"{++_fresh}{Wide}",
        };
    }

    /// <summary>The constructor of a type, and the properties that a command may set beside it.</summary>
    private sealed record Shape(
        ConstructorInfo Constructor,
        (string Name, Type Type, bool IsNullable)[] Parameters,
        PropertyInfo[] Options
    )
    {
        public static Shape Of(Type type)
        {
            var constructor = type.GetConstructors().Single();
            var nullability = new NullabilityInfoContext();
            var parameters = Array.ConvertAll(constructor.GetParameters(), parameter =>
                (
                    Name: parameter.Name!,
                    parameter.ParameterType,
                    nullability.Create(parameter).ReadState == NullabilityState.Nullable
                )
            );

            // No member proposes raw writes to another key space.
            var options = type.GetProperties()
                .Where(property =>
                    property.SetMethod is { IsPublic: true } && property.DeclaringType != typeof(KvCommand)
                )
                .Where(property => property.Name != "Space" && !parameters.Any(known => known.Name == property.Name));
            return new Shape(constructor, parameters, [.. options]);
        }
    }
}
