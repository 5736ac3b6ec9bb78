namespace PaxosStore.Simulator;

/// <summary>Selects the runs of the value files; see <see cref="Values.ValueRun"/>.</summary>
internal static class ValuePlans
{
    /// <summary>All seeds from here on give such runs.</summary>
    public const ulong First = 1UL << 46;

    // The lower seeds are those of the other mutants.
    private const ulong FirstMixed = 1_000_000;

    public static bool Includes(ulong seed) =>
        seed >= First || (seed is >= FirstMixed and < RarePlans.First && Plan.Mix(seed, 130) % 64 == 0);

    public static Plan From(Plan usual) => usual with { StoresValues = true, Faults = [] };
}
