namespace PaxosStore.TestKit;

/// <summary>A scenario has failed. The message names the role or the node, and the barrier.</summary>
public sealed class ScenarioException : Exception
{
    internal ScenarioException(string message, Exception? cause = null)
        : base(message, cause) { }
}
