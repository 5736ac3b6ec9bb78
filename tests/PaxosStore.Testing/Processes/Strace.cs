using System.Diagnostics;

namespace PaxosStore.Testing.Processes;

/// <summary>Makes system calls of running nodes fail, through strace.</summary>
internal static class Strace
{
    /// <summary>The calls that make writes durable.</summary>
    public const string Flushes = "fsync,fdatasync";

    /// <summary>
    /// Applies <paramref name="injection"/>, in strace's syntax, to the node's system calls on its data files until the
    /// returned process exits.
    /// </summary>
    public static Process Inject(NodeProcess node, string injection, string output)
    {
        var files = Directory
            .GetFiles(node.DataDirectory, "*", SearchOption.AllDirectories)
            .SelectMany(f => (string[])["-P", f]);
        return Process.Start(
            new ProcessStartInfo(
                "strace",
                ["-f", "-qq", "-p", $"{node.Pid}", "-o", output, .. files, "-e", $"inject={injection}"]
            )
            {
                RedirectStandardError = true,
            }
        )!;
    }

    /// <summary>Ends strace, so that calls work again.</summary>
    public static async Task EndAsync(Process strace)
    {
        if (!strace.HasExited)
        {
            Signals.Send(strace.Id, Signals.Terminate);
        }

        await strace.WaitForExitAsync();
    }
}
