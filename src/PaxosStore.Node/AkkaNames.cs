namespace PaxosStore.Node;

/// <summary>Names that all members share.</summary>
internal static class AkkaNames
{
    /// <summary>Name of every ActorSystem in the cluster.</summary>
    public const string SystemName = "paxosstore";

    /// <summary>The top actor of a member, under <c>/user</c>.</summary>
    public const string RootActor = "paxosstore";

    /// <summary>The facade actor below it.</summary>
    public const string FacadeActor = "kv";

    /// <summary>The actor under <c>/user</c> that exchanges statuses with the peers.</summary>
    public const string StatusActor = "status";

    /// <summary>Identifier of the serializer. Never changes, since journals hold it.</summary>
    public const int SerializerId = 4710;
}
