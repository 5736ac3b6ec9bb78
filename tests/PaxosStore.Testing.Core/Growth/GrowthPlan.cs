using System.Collections.Immutable;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Users;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Testing.Growth;

/// <summary>
/// An attempt to make one command store or compute as much as possible: how to build the commands that fill the store,
/// and how to build the command itself. Each field of each command is a choice among a few forms.
/// </summary>
/// <param name="Command">The type of the command.</param>
/// <param name="Operation">The type of its operations, or null if it has none.</param>
internal sealed record GrowthPlan(Type Command, Type? Operation)
{
    /// <summary>The first part of the paths of the command's own fields.</summary>
    public const string Attack = "attack";

    /// <summary>Gets the plans that the search starts from: every command, with every kind of operation.</summary>
    public static ImmutableArray<GrowthPlan> All { get; } =
    [
        .. from command in CommandBuilder.Subtypes(typeof(KvCommand))
        from operation in OperationsOf(command)
        select new GrowthPlan(command, operation),
    ];

    /// <summary>Gets the forms by the path of their field. The other fields have their first form.</summary>
    public ImmutableSortedDictionary<string, int> Choices { get; init; } =
        ImmutableSortedDictionary.Create<string, int>(StringComparer.Ordinal);

    public string Name => Operation is null ? Command.Name : $"{Command.Name}/{Operation.Name}";

    /// <summary>Gets the commands that create the records which this command may rewrite or delete.</summary>
    public Type[] Fillers =>
        Command switch
        {
            _ when Is<AclCommand>() || Is<ConsulRootCommand>() =>
            [
                typeof(AclPolicyCommand),
                typeof(AclRoleCommand),
                typeof(AclAuthMethodCommand),
                typeof(AclBindingRuleCommand),
                typeof(AclTokenCommand),
            ],
            _ when Is<AuthCommand>() => [typeof(UserAddCommand), typeof(RoleGrantCommand), typeof(AuthenticateCommand)],
            _ when Command.Namespace == typeof(CatalogCommand).Namespace =>
            [
                typeof(CatalogRegisterCommand),
                typeof(SessionCreateCommand),
                typeof(ConsulTxnCommand),
            ],
            _ when Command.Namespace == typeof(ZnodeOp).Namespace => [typeof(ZnodeWriteCommand)],
            _ => [typeof(WriteCommand)],
        };

    /// <summary>Returns whether a field belongs to the plan's own command, and not to a filler.</summary>
    public static bool IsOwn(string path) => path.StartsWith(Attack, StringComparison.Ordinal);

    public GrowthPlan With(string path, int form) =>
        this with
        {
            Choices = form == 0 ? Choices.Remove(path) : Choices.SetItem(path, form),
        };

    public override string ToString() =>
        $"{Name} {string.Join(' ', Choices.Select(choice => $"{choice.Key}={choice.Value}"))}";

    private static IEnumerable<Type?> OperationsOf(Type command)
    {
        var fields = command.GetConstructors().Single().GetParameters().Select(parameter => parameter.ParameterType);
        var operation = fields
            .Select(type => type.IsGenericType ? type.GenericTypeArguments[0] : type)
            .FirstOrDefault(type => type.IsAbstract && type != typeof(KvCommand));
        return operation is null ? [null] : [.. CommandBuilder.Subtypes(operation)];
    }

    private bool Is<T>() => Command.IsAssignableTo(typeof(T));
}

/// <summary>How large the forms "long" and "many" are.</summary>
/// <param name="Characters">The length of a long text.</param>
/// <param name="Items">The length of a long list.</param>
internal readonly record struct Scale(int Characters, int Items)
{
    /// <summary>Gets the scale at which the search tries a plan.</summary>
    public static Scale Small { get; } = new(Characters: 4_000, Items: 6);
}
