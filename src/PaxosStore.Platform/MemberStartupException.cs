namespace PaxosStore.Platform;

/// <summary>The exception thrown when the member cannot start. The message gives the cause and the remedy.</summary>
public sealed class MemberStartupException(string message) : Exception(message);
