namespace PaxosStore.Testing.Processes;

/// <summary>
/// Gives a member an ext4 of its own, in an image file, whose power a test can cut. The mount lives in a namespace that
/// a helper process holds. So the page cache outlives a killed member, and no mount outlives the tests.
/// </summary>
internal sealed class Ext4Disk : IDisposable
{
    private const long ImageBytes = 1L << 30;

    private readonly string _directory;
    private readonly BackgroundProcess _holder;

    private Ext4Disk(string directory)
    {
        _directory = directory;
        _holder = new BackgroundProcess(
            $"{directory}.holder",
            ["unshare", "--mount", "tail", $"--pid={Environment.ProcessId}", "-f", "/dev/null"]
        );
    }

    private string Image => $"{_directory}.image";

    private string[] Enter => ["nsenter", $"--target={_holder.Id}", "--mount"];

    /// <summary>Mounts a new disk for a member that has not started. Skips the test if that is not possible.</summary>
    public static async Task<Ext4Disk> CreateAsync(MemberProcess member)
    {
        Programs.RequireSandbox();
        Array.ForEach(["mkfs.ext4", "losetup", "nsenter"], program => Programs.Require(program));
        var disk = new Ext4Disk(member.DataDirectory);
        try
        {
            await disk.FormatAsync();
            var mounted = await disk.MountAsync();
            Programs.Require(mounted.ExitCode == 0, $"a loop device with an ext4 ({mounted.Error.Trim()})");
            member.Wrapper = disk.Enter;
            return disk;
        }
        catch
        {
            disk.Dispose();
            throw;
        }
    }

    /// <summary>Opens the data directory, which the tests can't otherwise see.</summary>
    public OwnDisk Open() => OwnDisk.Open(_holder.Id, _directory);

    /// <summary>Drops all that no fsync has made durable. The member must not run.</summary>
    public void CutPower()
    {
        using var disk = Open();
        disk.CutPower();
    }

    /// <summary>Mounts the disk again after <see cref="CutPower"/>, with an empty page cache.</summary>
    public async Task RestorePowerAsync()
    {
        await Poll.UntilAsync("the disk is unmounted", async () =>
            (await RunAsync("umount", _directory)).ExitCode == 0
        );

        // Otherwise the next mount would find the old file system, which is shut down.
        await Poll.UntilAsync("the loop device is free", async () =>
            (await RunAsync("losetup", "--associated", Image)).EnsureSuccess().Trim().Length == 0
        );
        (await MountAsync()).EnsureSuccess();
    }

    public void Dispose() => _holder.Dispose();

    private async Task FormatAsync()
    {
        Directory.CreateDirectory(_directory);
        await using (var image = File.Create(Image))
        {
            image.SetLength(ImageBytes);
        }

        string[] arguments = ["-q", "-L", OwnDisk.Label, "-E", "lazy_journal_init=1", Image];
        (await Programs.RunAsync("mkfs.ext4", arguments)).EnsureSuccess();
        await Poll.UntilAsync("the namespace exists", () =>
            _holder.HasExited || File.ReadAllText($"/proc/{_holder.Id}/comm").Trim() == "tail"
        );
        Programs.Require(!_holder.HasExited, "permission to create a mount namespace");
    }

    // With a commit interval of ten minutes, the file system makes no names durable by itself.
    private Task<ProgramResult> MountAsync() =>
        RunAsync("mount", "-o", "loop,noinit_itable,commit=600", Image, _directory);

    private Task<ProgramResult> RunAsync(params string[] command) =>
        Programs.RunAsync(Enter[0], [.. Enter[1..], .. command]);
}
