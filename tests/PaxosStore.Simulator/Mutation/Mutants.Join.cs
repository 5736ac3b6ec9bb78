namespace PaxosStore.Simulator;

/// <summary>Bugs in the answers to a node with an empty directory.</summary>
internal enum JoinDefect
{
    None,
    ForgetsPeers,
    IgnoresLife,
}

/// <summary>Mutants of the answers to a node with an empty directory.</summary>
internal sealed partial record Mutant
{
    private static Mutant[] OfJoining =>
        [
            new(
                "wiped-node-is-new",
                38,
                "members take a node that lost its disk for one that has never run",
                new Defects { Join = JoinDefect.ForgetsPeers, SafetyOnly = true }
            ),
            new(
                "twin-displaces-member",
                38,
                "a node replaces the member of its name although that member runs",
                new Defects { Join = JoinDefect.IgnoresLife, SafetyOnly = true }
            ),
        ];
}
