namespace PaxosStore.AkkaNet.Messages;

/// <summary>A message to or from the facade actor. It can be sent across the application's cluster.</summary>
public abstract record StoreMessage
{
    private protected StoreMessage() { }

    /// <summary>An optional tag. The facade copies it from a request to all its replies.</summary>
    public string? CorrelationId { get; init; }
}
