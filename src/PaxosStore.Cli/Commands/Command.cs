namespace PaxosStore.Cli.Commands;

/// <summary>A command of <c>paxosctl</c>.</summary>
/// <param name="Words">The command name, such as <c>snapshot save</c>.</param>
/// <param name="Operands">The mandatory operands, in order.</param>
/// <param name="Summary">A one-line description.</param>
/// <param name="Run">Runs the command and returns the exit code.</param>
internal sealed record Command(
    string Words,
    IReadOnlyList<string> Operands,
    string Summary,
    Func<Session, Task<int>> Run
)
{
    /// <summary>Additional text for the command's help.</summary>
    public string Details { get; init; } = "";

    /// <summary>The command's options, in addition to the common connection options.</summary>
    public IReadOnlyList<string> Options { get; init; } = [];

    /// <summary>Whether the command connects to a cluster.</summary>
    public bool Online { get; init; } = true;

    /// <summary>Whether the command accepts the option.</summary>
    internal bool Accepts(CtlOption option) =>
        Options.Contains(option.Name)
        || (Online && option.Name is "endpoints" or "timeout" or "user" or "cacert" or "cert" or "key");
}

/// <summary>An option of <c>paxosctl</c>.</summary>
/// <param name="Name">Name without dashes.</param>
/// <param name="Placeholder">Placeholder for the value in the help; null for a switch.</param>
/// <param name="Help">The description in the help.</param>
/// <param name="Short">One-letter name, or null.</param>
internal sealed record CtlOption(string Name, string? Placeholder, string Help, string? Short = null);
