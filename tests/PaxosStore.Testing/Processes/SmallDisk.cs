using System.Diagnostics;

namespace PaxosStore.Testing.Processes;

/// <summary>Gives a member its own disk of 128 MB: a tmpfs over its data directory.</summary>
internal static class SmallDisk
{
    private const long LastBytes = 6 << 20;
    private const string Ballast = "ballast";
    private static readonly TimeSpan DetectionDelay = TimeSpan.FromSeconds(1);
    private static readonly string Mount = $"mkdir -p \"$0\" && mount -t tmpfs -o size=128m {OwnDisk.Label} \"$0\"";

    /// <summary>
    /// Returns the wrapper command that mounts the disk in a new mount namespace, and starts the member there. The disk
    /// ends with the member's process.
    /// </summary>
    public static IReadOnlyList<string> Wrapper(MemberProcess member) =>
        ["unshare", "--mount", "sh", "-c", $"{Mount} && exec \"$@\"", member.DataDirectory];

    /// <summary>Mounts a disk that outlasts restarts of the member, until <see cref="Unmount"/>.</summary>
    public static void MountLasting(MemberProcess member) =>
        Programs.Run("sh", "-c", Mount, member.DataDirectory).EnsureSuccess();

    public static void Unmount(MemberProcess member) => Programs.Run("umount", "-l", member.DataDirectory);

    /// <summary>
    /// Fills the disk. Pauses before the last megabytes, so that the member can detect the low free space.
    /// </summary>
    public static async Task FillAsync(MemberProcess member)
    {
        using var disk = Open(member);
        await using var file = new FileStream(
            Path.Combine(disk.Path, Ballast),
            FileMode.Create,
            FileAccess.Write,
            FileShare.None,
            bufferSize: 0
        );
        var freeBytes = disk.FreeBytes - LastBytes;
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
    public static async Task FillUpToAsync(MemberProcess member, long freeBytes)
    {
        using var disk = Open(member);
        await File.AppendAllBytesAsync(Path.Combine(disk.Path, Ballast), new byte[disk.FreeBytes - freeBytes]);
    }

    /// <summary>Frees the space again.</summary>
    public static void Free(MemberProcess member)
    {
        using var disk = Open(member);
        File.Delete(Path.Combine(disk.Path, Ballast));
    }

    // Only a lasting disk exists without its member, and this process sees that one too.
    private static OwnDisk Open(MemberProcess member) =>
        OwnDisk.Open(member.IsRunning ? member.Pid : Environment.ProcessId, member.DataDirectory);
}
