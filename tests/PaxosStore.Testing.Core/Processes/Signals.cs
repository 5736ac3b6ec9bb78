using System.ComponentModel;
using System.Runtime.InteropServices;

namespace PaxosStore.Testing.Processes;

/// <summary>Sends Unix signals to a process.</summary>
internal static partial class Signals
{
    public const int Hangup = 1;
    public const int Interrupt = 2;
    public const int Quit = 3;
    public const int Kill = 9;
    public const int Terminate = 15;
    public const int Continue = 18;
    public const int Stop = 19;

    private const int NoSuchProcess = 3;

    /// <summary>Sends a signal to a process that may exit at any moment.</summary>
    public static void SendUnlessExited(int pid, int signal)
    {
        if (KillProcess(pid, signal) != 0 && Marshal.GetLastPInvokeError() != NoSuchProcess)
        {
            throw new Win32Exception(Marshal.GetLastPInvokeError());
        }
    }

    /// <summary>Sends a signal. Throws with the system's reason if that fails.</summary>
    public static void Send(int pid, int signal)
    {
        if (KillProcess(pid, signal) != 0)
        {
            throw new Win32Exception(
                Marshal.GetLastPInvokeError(),
                $"kill -{signal} {pid}: {Marshal.GetLastPInvokeErrorMessage()}"
            );
        }
    }

    /// <summary>
    /// Returns a shell command that kills a child of this process. The command may run when the child is long gone, so
    /// it fails if the ID belongs to another process.
    /// </summary>
    public static string FormatKillCommand(int child) =>
        $"grep -qx 'PPid:.{Environment.ProcessId}' /proc/{child}/status && kill -KILL {child}";

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int KillProcess(int pid, int signal);
}
