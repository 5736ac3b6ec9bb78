using System.Diagnostics;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// Gives each node its own disk of 128 MB: a tmpfs over its data directory, in the node's own mount namespace. Tests
/// reach it through /proc.
/// </summary>
internal static class SmallDisk
{
    private const long LastBytes = 6 << 20;
    private const string Mount = "mkdir -p \"$0\" && mount -t tmpfs -o size=128m tmpfs \"$0\" && exec \"$@\"";
    private static readonly TimeSpan DetectionDelay = TimeSpan.FromSeconds(1);
    private static readonly string[] AsRoot = ["unshare", "--mount"];
    private static readonly string[] AsUnprivilegedUser = ["unshare", "--map-root-user", "--mount"];
    private static string[] _unshare = AsRoot;

    /// <summary>Skips the test if this machine allows no mount namespaces.</summary>
    public static async Task RequireAsync()
    {
        foreach (var command in (string[][])[AsRoot, AsUnprivilegedUser])
        {
            _unshare = command;
            var result = await Programs.RunAsync(
                command[0],
                [.. command[1..], "mount", "-t", "tmpfs", "tmpfs", "/mnt"]
            );
            if (result.ExitCode == 0)
            {
                return;
            }
        }

        Programs.Require(false, "permission to create a mount namespace");
    }

    /// <summary>Returns the wrapper command that mounts the disk and starts the node.</summary>
    public static IReadOnlyList<string> Wrapper(MemberProcess node) =>
        [.. _unshare, "sh", "-c", Mount, node.DataDirectory];

    /// <summary>
    /// Fills the disk. Pauses before the last megabytes, so that the node can detect the low free space.
    /// </summary>
    public static async Task FillAsync(MemberProcess node)
    {
        await using var file = new FileStream(
            GetFillerPath(node),
            FileMode.Create,
            FileAccess.Write,
            FileShare.None,
            bufferSize: 0
        );
        var room = new DriveInfo(Path.GetDirectoryName(GetFillerPath(node))!).AvailableFreeSpace - LastBytes;
        for (var block = new byte[1 << 16]; file.Length < room; )
        {
            await file.WriteAsync(block);
        }

        await Task.Delay(DetectionDelay);
        try
        {
            for (var block = new byte[1 << 12]; ; )
            {
                await file.WriteAsync(block);
            }
        }
        catch (IOException)
        {
            Trace.WriteLine($"{node}: no space is left beside {file.Length} bytes of ballast");
        }
    }

    /// <summary>Fills the disk except for some bytes.</summary>
    public static Task FillUpToAsync(MemberProcess node, long freeBytes)
    {
        var room = new DriveInfo(Path.GetDirectoryName(GetFillerPath(node))!).AvailableFreeSpace - freeBytes;
        return File.AppendAllBytesAsync(GetFillerPath(node), new byte[room]);
    }

    /// <summary>Frees the space again.</summary>
    public static void Free(MemberProcess node) => File.Delete(GetFillerPath(node));

    private static string GetFillerPath(MemberProcess node) => $"/proc/{node.Pid}/root{node.DataDirectory}/ballast";
}
