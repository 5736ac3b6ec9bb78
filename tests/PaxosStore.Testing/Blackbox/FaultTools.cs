using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox;

/// <summary>Detects the fault injection tools on this machine. Runs skip and report unsupported faults.</summary>
internal static class FaultTools
{
    private static readonly string[] FakeTimePaths =
    [
        "/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1",
        "/usr/lib/aarch64-linux-gnu/faketime/libfaketimeMT.so.1",
        "/usr/lib/faketime/libfaketimeMT.so.1",
    ];

    /// <summary>Gets a value indicating whether strace is installed, which makes system calls fail.</summary>
    public static bool Strace { get; } = Programs.Find("strace") is not null;

    /// <summary>Gets the path of the library that shifts a process's wall clock, or null if it is missing.</summary>
    public static string? FakeTime { get; } = FakeTimePaths.FirstOrDefault(File.Exists);

    /// <summary>
    /// Gets a value indicating whether this process runs in scripts/sandbox.sh. Only there may it set packet filters
    /// and mount small disks, because they affect no other process and end with the sandbox.
    /// </summary>
    public static bool Sandbox { get; } = TestEnvironment.Sandbox is not null;

    /// <summary>Returns descriptions of the faults that this machine cannot inject.</summary>
    public static IEnumerable<string> Missing()
    {
        if (!Strace)
        {
            yield return "no strace: disks don't fail and members are not killed within a flush";
        }

        if (FakeTime is null)
        {
            yield return "no libfaketime: clocks are not shifted";
        }

        if (!GoPrograms.AreAvailable)
        {
            yield return "no Go with etcd's client library: no client lets its deadlines end writes";
        }

        if (!Sandbox)
        {
            yield return "no sandbox, which needs root: disks don't fill up, and packets are not lost (connections "
                + "still stall, slow down and break)";
        }
    }
}
