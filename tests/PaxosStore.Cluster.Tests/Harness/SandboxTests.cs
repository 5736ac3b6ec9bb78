using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Harness;

/// <summary>Tests scripts/sandbox.sh. The sandbox of these tests stands in for the host.</summary>
[Trait("Suite", "Long")]
public sealed class SandboxTests : IDisposable
{
    // Leaves a process that waits for a frozen disk, in a mount namespace that the sandbox does not see.
    private const string Freeze = """
        mkfs.ext4 -q -L "$PAXOSTEST_SANDBOX" /run/image 16M >/dev/null
        unshare --mount sh -ec '
          mount --mkdir -o loop /run/image /run/disk
          fsfreeze --freeze /run/disk
          touch /run/disk/file &
          until grep -q "^State:.D" /proc/$!/status; do sleep 0.1; done'
        echo "$PAXOSTEST_SANDBOX"
        """;

    private const string Thaw = """
        mount "$(losetup --noheadings --output NAME --associated /run/image)" /run/disk
        fsfreeze --unfreeze /run/disk
        """;

    private static readonly string Script = Path.Combine(Repository.Root, "scripts", "sandbox.sh");
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(90);

    private readonly string _log;

    public SandboxTests()
    {
        Programs.RequireSandbox();
        _log = Path.GetTempFileName();
    }

    public void Dispose() => File.Delete(_log);

    [SkippableFact]
    public async Task An_attempt_to_reach_an_outside_address_fails_a_command_that_succeeds()
    {
        var result = await RunAsync("! (exec 3<>/dev/tcp/192.0.2.7/80)");

        Assert.Contains("the command tried to reach 192.0.2.7;", result.Error, StringComparison.Ordinal);
        Assert.NotEqual(0, result.ExitCode);
    }

    [SkippableFact]
    public async Task A_command_sees_no_file_process_or_device_of_the_host_that_it_could_harm()
    {
        // No driver has this number.
        const string Watchdog = "/dev/watchdog";
        (await Programs.RunAsync("mknod", [Watchdog, "c", "0", "0"])).EnsureSuccess();
        try
        {
            var result = await RunAsync(
                $"""
                for path in {Watchdog} '{_log}'; do [ ! -e "$path" ] || echo "sees $path"; done
                for path in /etc /proc/sys/kernel/panic "$TMPDIR"; do [ ! -w "$path" ] || echo writable; done
                ! grep -qs PaxosStore.Cluster.Test[s] /proc/*/cmdline || echo 'sees the test host'
                exit 7
                """
            );

            Assert.Equal((7, "writable\n"), (result.ExitCode, result.Output));
        }
        finally
        {
            File.Delete(Watchdog);
        }
    }

    [SkippableFact]
    public async Task A_command_that_ends_leaves_nothing_frozen_mounted_or_running()
    {
        var name = (await RunAsync(Freeze)).EnsureSuccess().Trim();

        Assert.Empty(await FindRemainsAsync(name));
    }

    [SkippableFact]
    public async Task The_cleanup_neither_thaws_a_disk_of_the_host_nor_waits_for_it()
    {
        // Only a disk that is still frozen can be thawed.
        var result = await RunAsync($"{Freeze}\n'{Script}' true\n{Thaw}");

        Assert.True(result.ExitCode == 0, result.ToString());
    }

    [SkippableTheory]
    [InlineData(Signals.Interrupt)]
    [InlineData(Signals.Terminate)]
    [InlineData(Signals.Kill)]
    public async Task A_signal_leaves_nothing_frozen_mounted_or_running(int signal)
    {
        string[] command = ["env", "--default-signal", Script, "bash", "-ec", $"{Freeze}\nsleep 600"];
        using var sandbox = new BackgroundProcess(_log, command);
        string? FindName() =>
            sandbox.Log.Split('\n').FirstOrDefault(line => line.StartsWith("sandbox-", StringComparison.Ordinal));
        await Poll.UntilAsync("the disk is frozen", () => FindName() is not null, Timeout, () => sandbox.Log);
        var name = FindName()!;
        Assert.Contains("/dev/loop", await FindRemainsAsync(name), StringComparison.Ordinal);

        if (signal == Signals.Kill)
        {
            // A timeout of the tests ends a program in this way.
            sandbox.Kill(entireProcessTree: true);
        }
        else
        {
            await sandbox.StopAsync(signal).WaitAsync(Timeout);
        }

        await Poll.UntilAsync("nothing is left", async () => await FindRemainsAsync(name) == "", Timeout);
    }

    private static Task<ProgramResult> RunAsync(string commands) =>
        Programs.RunAsync(Script, ["bash", "-ec", commands], timeout: Timeout);

    /// <summary>Lists a sandbox's disks, and its control groups, which can't go before their processes.</summary>
    private static async Task<string> FindRemainsAsync(string name)
    {
        var script = $"""
            for device in $(losetup --noheadings --output NAME); do blkid --probe $device | grep {name}; done
            find /sys/fs/cgroup -name {name}
            """;
        return (await Programs.RunAsync("sh", ["-c", script])).Output;
    }
}
