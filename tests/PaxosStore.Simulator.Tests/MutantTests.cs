namespace PaxosStore.Simulator.Tests;

public class MutantTests
{
    public static TheoryData<string> Names => [.. Mutant.All.Select(mutant => mutant.Name)];

    [Fact]
    public void Every_mutant_has_one_plan_and_every_plan_a_mutant() =>
        Assert.Equal(Mutant.All.Select(mutant => mutant.Name).Order(), MutantPlans.Names.Order());

    [Theory]
    [Trait("Suite", "Long")]
    [MemberData(nameof(Names))]
    public void A_plan_fails_with_its_mutant_by_the_recorded_check_and_passes_without_it(string name)
    {
        var flaw = MutantPlans.FindFlaw(Mutant.Find(name));

        Assert.True(flaw is null, $"{name}: {flaw}\nTo record a new plan: {Runner.Command} --mutants {name} --record");
    }

    [Fact]
    public void A_mutant_that_breaks_nothing_is_not_caught()
    {
        var harmless = Mutant.Find("accepts-anything") with { Defects = Defects.None };

        Assert.Equal("it survives its plan", MutantPlans.FindFlaw(harmless));
    }
}
