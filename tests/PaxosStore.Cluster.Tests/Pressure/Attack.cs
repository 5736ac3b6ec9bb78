namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>The most expensive form of one request.</summary>
/// <param name="Name">The API and the entry of its table.</param>
/// <param name="Prepare">Builds the request once, and returns what each connection does with it.</param>
internal sealed record Attack(string Name, Func<Func<Attacker, Task>> Prepare)
{
    /// <summary>Whether the request would end the test if it were allowed, so it is only sent without rights.</summary>
    public bool OnlyWithoutRights { get; init; }

    /// <summary>Whether another client overwrites the data meanwhile, so that stalled readers keep old versions.</summary>
    public bool NeedsChurn { get; init; }

    /// <summary>Whether the request may add or delete data, which the test then puts back.</summary>
    public bool Writes { get; init; }
}

/// <summary>The credentials of an attacker.</summary>
/// <param name="Name">The user; null for none.</param>
/// <param name="Token">The user's token.</param>
internal sealed record Identity(string? Name, string? Token)
{
    public const string Password = "secret";
}
