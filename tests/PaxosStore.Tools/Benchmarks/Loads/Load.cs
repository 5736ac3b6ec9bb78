namespace PaxosStore.Tools.Benchmarks;

/// <summary>The members to which the clients of a load connect.</summary>
internal enum Placement
{
    AllMembers,
    Leader,
    Follower,
}

/// <summary>An operation that a number of clients repeat.</summary>
internal sealed record Load(string Operation, int Clients, Placement Placement = Placement.AllMembers)
{
    /// <summary>Gets the time that a client waits after each reply.</summary>
    public TimeSpan Pause { get; init; }

    /// <summary>Parses a list such as <c>put:100,put:leader</c>. Throws <see cref="FormatException"/>.</summary>
    public static Load[] ParseList(string text, ClientApi api) =>
        [.. text.Split(',').Select(item => Parse(item, api)).Distinct()];

    /// <summary>Selects the ports of the clients from those of a cluster, which begin with the leader's.</summary>
    public int[] SelectPorts(int[] ports) =>
        Placement switch
        {
            Placement.Leader => [ports[0]],
            Placement.Follower => [ports[1]],
            _ => ports,
        };

    public override string ToString() =>
        Placement switch
        {
            Placement.Leader => $"{Operation}, 1 client on the leader",
            Placement.Follower => $"{Operation}, 1 client on a follower",
            _ => $"{Operation}, {Clients:N0} clients",
        };

    private static Load Parse(string text, ClientApi api) =>
        text.Split(':') switch
        {
            [var operation, _] when !api.Operations.Contains(operation) => throw new FormatException(
                $"unknown operation '{operation}'; valid values: {string.Join(", ", api.Operations)}"
            ),
            [var operation, "leader" or "1"] => new Load(operation, 1, Placement.Leader),
            [var operation, "follower"] => new Load(operation, 1, Placement.Follower),
            [var operation, var clients] => new Load(operation, Options.ParseCount(clients)),
            _ => throw new FormatException($"'{text}' is not a load such as put:100, put:leader or put:follower"),
        };
}
