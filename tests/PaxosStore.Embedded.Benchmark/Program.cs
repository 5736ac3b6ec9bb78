using System.CommandLine;
using PaxosStore.Embedded.Benchmark;
using PaxosStore.Testing;

Isolation.Apply();
if (args is [Member.Verb, var system, var index, var ports, var directory])
{
    await Member.ServeAsync(system, index, ports, directory);
    return 0;
}

string[] allSystems = ["dotnext", "client", "engine"];
var profile = new Option<string>("--profile") { Hidden = true };
var rounds = new Option<int>("--rounds")
{
    Description = "Runs of each system. They take turns, and start with empty data.",
    DefaultValueFactory = _ => 3,
};
var seconds = new Option<double>("--seconds") { Description = "Duration of each row.", DefaultValueFactory = _ => 3 };
var warmUp = new Option<double>("--warm-up")
{
    Description = "Seconds before the rows. On two cores, the runtime optimizes the code for most of that time.",
    DefaultValueFactory = _ => 40,
};
var bytes = new Option<int>("--value-bytes")
{
    Description = "Size of each value. PaxosStore keeps those above 256 bytes in files.",
    DefaultValueFactory = _ => 256,
};
var systems = new Option<string[]>("--systems")
{
    Description = "client is the public client. engine skips permissions, admission and retries.",
    DefaultValueFactory = _ => allSystems,
    AllowMultipleArgumentsPerToken = true,
}.AcceptOnlyFromAmong(allSystems);
var loads = new Option<string>("--loads")
{
    Description = "The rows. Each is put, get (linearizable) or get-serializable, a colon, and the number of callers.",
    DefaultValueFactory = _ => "put:1,put:100,get:1,get:100,get-serializable:1",
};
var command = new RootCommand(
    "Compares an embedded member with DotNext's Raft. Three processes embed a member each, and the leader's process "
        + "makes the calls. Prints Markdown tables of medians."
)
{
    profile,
    rounds,
    seconds,
    warmUp,
    bytes,
    systems,
    loads,
};
command.SetAction(async parsed =>
{
    var comparison = new Comparison(
        parsed.GetRequiredValue(systems),
        Array.ConvertAll(parsed.GetRequiredValue(loads).Split(','), Load.Parse),
        parsed.GetValue(bytes),
        TimeSpan.FromSeconds(parsed.GetValue(seconds)),
        TimeSpan.FromSeconds(parsed.GetValue(warmUp))
    );
    for (var round = 0; round < parsed.GetValue(rounds); round++)
    {
        await comparison.RunRoundAsync();
    }

    Console.WriteLine(comparison);
});
try
{
    var configuration = new InvocationConfiguration { EnableDefaultExceptionHandler = false };
    return await command.Parse(args).InvokeAsync(configuration);
}
catch (FormatException e)
{
    await Console.Error.WriteLineAsync($"error: {e.Message}");
    return 2;
}
