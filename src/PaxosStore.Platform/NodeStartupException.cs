namespace PaxosStore.Platform;

/// <summary>The exception thrown when the node cannot start. The message gives the cause and the remedy.</summary>
public sealed class NodeStartupException(string message) : Exception(message);
