using System.Reflection;
using Akka.Actor;
using Microsoft.Extensions.Logging;
using PaxosStore.Consensus;

namespace PaxosStore.Node.Tests.Actors;

/// <summary>
/// Follows all references from the actors of a running member, also through interfaces, closures and collections.
/// </summary>
public sealed class RoleOwnershipTests
{
    private const BindingFlags OwnFields =
        BindingFlags.Instance | BindingFlags.Public | BindingFlags.NonPublic | BindingFlags.DeclaredOnly;

    [Fact]
    public async Task Each_actor_reaches_only_its_own_role()
    {
        await using var cluster = await InProcessCluster.FormAsync("", "a", "b");
        await cluster.PutAsync("a", "key", "value");
        var system = cluster["a"].System;
        var supervisor = await system
            .ActorSelection($"/user/{AkkaNames.RootActor}")
            .ResolveOne(TimeSpan.FromMinutes(1));

        var reached = GetCell(supervisor)
            .GetChildren()
            .Append(supervisor)
            .ToDictionary(actor => actor.Path.Name, Reach);

        var roles = reached.SelectMany(actor =>
            actor.Value.Where(found => found is Proposer or Acceptor or Learner).Select(role => $"{actor.Key}: {role}")
        );
        Assert.Equal(
            [$"acceptor: {typeof(Acceptor)}", $"learner: {typeof(Learner)}", $"proposer: {typeof(Proposer)}"],
            roles.Order()
        );

        // Nor do two roles share a mutable part, such as the index of the journal or a buffer for their output.
        var shared = reached
            .SelectMany(actor => actor.Value.Where(IsMutablePartOfRole))
            .GroupBy(part => part, ReferenceEqualityComparer.Instance)
            .Where(owners => owners.Count() > 1);
        Assert.Empty(shared.Select(owners => owners.Key!.GetType().Name));
    }

    private static ActorCell GetCell(IActorRef actor) => (ActorCell)((ActorRefWithCell)actor).Underlying;

    /// <summary>Returns the objects that an actor's instance and the arguments of its Props lead to.</summary>
    private static HashSet<object> Reach(IActorRef actor)
    {
        var cell = GetCell(actor);
        var instance = GetFields(typeof(ActorCell)).Select(field => field.GetValue(cell)).OfType<ActorBase>();
        var reached = new HashSet<object>(ReferenceEqualityComparer.Instance);
        var open = new Stack<object?>([.. instance, .. cell.Props.Arguments]);
        while (open.TryPop(out var next))
        {
            if (next is not null && !IsBorder(next) && reached.Add(next))
            {
                GetReferences(next).ForEach(open.Push);
            }
        }

        return reached;
    }

    /// <summary>
    /// An actor can only send to another actor, and start or await work. The objects of Akka and of the runtime behind
    /// those handles lead to everything in the process.
    /// </summary>
    private static bool IsBorder(object value) =>
        value is IActorRef or ILogger or Task or Thread or ITimer or CancellationTokenSource or MemberInfo or Pointer
        || value is string or ExecutionContext or System.Diagnostics.Metrics.Meter
        || value.GetType().IsPrimitive
        || value.GetType().Namespace?.Split('.')[0] == "Akka";

    private static List<object?> GetReferences(object value) =>
        value switch
        {
            Delegate method => [.. method.GetInvocationList().Select(part => part.Target)],
            Array array when array.GetType().GetElementType()!.IsPrimitive => [],
            Array array => [.. array.Cast<object?>()],
            _ => [.. GetFields(value.GetType()).Select(field => field.GetValue(value))],
        };

    private static IEnumerable<FieldInfo> GetFields(Type? type) =>
        type is null ? [] : type.GetFields(OwnFields).Concat(GetFields(type.BaseType));

    /// <summary>Messages, records, values and options are immutable, and the safety rules have no state.</summary>
    private static bool IsMutablePartOfRole(object value) =>
        value.GetType() is { IsClass: true, IsArray: false } type
        && type.Assembly == typeof(Acceptor).Assembly
        && type.GetMethod("<Clone>$") is null
        && value is not (Value or Configuration)
        && GetFields(type).Any();
}
