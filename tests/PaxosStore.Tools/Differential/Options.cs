namespace PaxosStore.Tools.Differential;

/// <summary>The command-line options of the differential test.</summary>
internal sealed record Options(
    int Operations,
    int Seed,
    bool Api,
    bool Server,
    IReadOnlyList<string> Kinds,
    bool Verbose
);
