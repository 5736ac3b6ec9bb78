using System.Diagnostics;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// Gives each member its own disk of 128 MB: a tmpfs over its data directory, in the member's own mount namespace.
/// Tests reach it through /proc.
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

    /// <summary>Returns the wrapper command that mounts the disk and starts the member.</summary>
    public static IReadOnlyList<string> Wrapper(MemberProcess member) =>
        [.. _unshare, "sh", "-c", Mount, member.DataDirectory];

    /// <summary>
    /// Fills the disk. Pauses before the last megabytes, so that the member can detect the low free space.
    /// </summary>
    public static async Task FillAsync(MemberProcess member)
    {
        await using var file = new FileStream(
            GetFillerPath(member),
            FileMode.Create,
            FileAccess.Write,
            FileShare.None,
            bufferSize: 0
        );
        var freeBytes = new DriveInfo(Path.GetDirectoryName(GetFillerPath(member))!).AvailableFreeSpace - LastBytes;
        for (var block = new byte[1 << 16]; file.Length < freeBytes; )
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
            Trace.WriteLine($"{member}: no space is left beside {file.Length} bytes of ballast");
        }
    }

    /// <summary>Fills the disk except for some bytes.</summary>
    public static Task FillUpToAsync(MemberProcess member, long freeBytes)
    {
        var fillerBytes = new DriveInfo(Path.GetDirectoryName(GetFillerPath(member))!).AvailableFreeSpace - freeBytes;
        return File.AppendAllBytesAsync(GetFillerPath(member), new byte[fillerBytes]);
    }

    /// <summary>Frees the space again.</summary>
    public static void Free(MemberProcess member) => File.Delete(GetFillerPath(member));

    private static string GetFillerPath(MemberProcess member) =>
        $"/proc/{member.Pid}/root{member.DataDirectory}/ballast";
}
