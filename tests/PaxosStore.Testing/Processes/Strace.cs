namespace PaxosStore.Testing.Processes;

/// <summary>Makes system calls of running members fail, through strace.</summary>
internal static class Strace
{
    /// <summary>The calls that make writes durable.</summary>
    public const string Flushes = "fsync,fdatasync";

    /// <summary>
    /// Applies <paramref name="injection"/>, in strace's syntax, to the member's system calls on its data files until
    /// the returned process exits.
    /// </summary>
    public static BackgroundProcess Inject(MemberProcess member, string injection, string output)
    {
        var files = Directory
            .GetFiles(member.DataDirectory, "*", SearchOption.AllDirectories)
            .SelectMany(f => (string[])["-P", f]);
        return new BackgroundProcess(
            $"{output}.errors",
            ["strace", "-f", "-qq", "-p", $"{member.Pid}", "-o", output, .. files, "-e", $"inject={injection}"]
        );
    }

    /// <summary>Returns whether strace traces all threads of a member.</summary>
    public static bool IsAttached(MemberProcess member)
    {
        try
        {
            return Directory
                .GetDirectories($"/proc/{member.Pid}/task")
                .All(thread => !File.ReadLines($"{thread}/status").Contains("TracerPid:\t0"));
        }
        catch (IOException)
        {
            // A thread has ended meanwhile.
            return false;
        }
    }
}
