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
    /// Gets a value indicating whether this process has its own network and mount namespaces, which scripts/campaign.sh
    /// creates if permitted. Packet filters and small disks then affect no other process and disappear on exit.
    /// </summary>
    public static bool OwnNamespaces { get; } = TestEnvironment.HasOwnNamespaces;

    /// <summary>Gets a value indicating whether this process may set packet filters.</summary>
    public static bool PacketFilter { get; } = OwnNamespaces && Programs.Find("iptables") is not null;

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

        if (!OwnNamespaces)
        {
            yield return "no separate namespaces: disks don't fill up";
        }

        if (!PacketFilter)
        {
            yield return "no separate packet filter: packets are not lost (connections still stall, slow down and "
                + "break)";
        }
    }
}
