namespace PaxosStore.Node;

/// <summary>Names that all members share.</summary>
internal static class AkkaNames
{
    /// <summary>Name of every ActorSystem in the cluster.</summary>
    public const string SystemName = "paxosstore";

    /// <summary>The top actor of a member, under <c>/user</c>.</summary>
    public const string RootActor = "paxosstore";

    /// <summary>The actor below it that receives the messages for the facade and for the disk's workers.</summary>
    public const string StoreInbox = "kv";

    /// <summary>The facade's actor. Peers reach it through the <see cref="StoreInbox"/>.</summary>
    public const string FacadeActor = "facade";

    /// <summary>The actor under <c>/user</c> that exchanges statuses with the peers.</summary>
    public const string StatusActor = "status";

    /// <summary>Identifier of the serializer. Never changes, since journals hold it.</summary>
    public const int SerializerId = 4710;
}
