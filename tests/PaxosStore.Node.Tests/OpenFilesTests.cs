using PaxosStore.Testing.Processes;

namespace PaxosStore.Node.Tests;

public sealed class OpenFilesTests
{
    [SkippableFact]
    public async Task The_soft_limit_rises_to_the_hard_limit()
    {
        Programs.Require("prlimit");

        // The runtime has raised the limit already. One file less does not disturb the other tests.
        var hard = OpenFiles.GetLimit();
        var lowered = await Programs.RunAsync("prlimit", [$"--pid={Environment.ProcessId}", $"--nofile={hard - 1}:"]);
        lowered.EnsureSuccess();
        Assert.Equal(hard - 1, OpenFiles.GetLimit());

        OpenFiles.RaiseLimit();

        Assert.Equal(hard, OpenFiles.GetLimit());
    }
}
