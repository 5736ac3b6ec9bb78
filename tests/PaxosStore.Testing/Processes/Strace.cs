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
    public static BackgroundProcess Inject(MemberProcess node, string injection, string output)
    {
        var files = Directory
            .GetFiles(node.DataDirectory, "*", SearchOption.AllDirectories)
            .SelectMany(f => (string[])["-P", f]);
        return new BackgroundProcess(
            $"{output}.errors",
            ["strace", "-f", "-qq", "-p", $"{node.Pid}", "-o", output, .. files, "-e", $"inject={injection}"]
        );
    }
}
