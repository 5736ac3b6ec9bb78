using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Harness;

/// <summary>The tests fill and shut down only their own file systems. Here a tmpfs stands in for the host's.</summary>
[Trait("Suite", "Long")]
public sealed class OwnDiskTests : IDisposable
{
    private const long HostBytes = 4 << 20;
    private const long DiskBytes = 1 << 20;

    private readonly string _directory;

    public OwnDiskTests()
    {
        Programs.RequireSandbox();
        _directory = Directory.CreateTempSubdirectory("paxosstore-disks-").FullName;
        Programs.Run("mount", "-t", "tmpfs", "-o", $"size={HostBytes}", "host", _directory).EnsureSuccess();
        Directory.CreateDirectory($"{_directory}/real/data");
        Directory.CreateSymbolicLink($"{_directory}/link", $"{_directory}/real");
    }

    public void Dispose()
    {
        Programs.Run("umount", "--lazy", _directory).EnsureSuccess();
        Directory.Delete(_directory);
    }

    [SkippableTheory]
    [InlineData("")]
    [InlineData("/real/data")]
    public void A_file_system_of_the_host_is_refused(string path) =>
        Assert.Throws<InvalidOperationException>(() => OwnDisk.Open(Environment.ProcessId, _directory + path));

    [SkippableFact]
    public async Task A_disk_behind_an_absolute_link_is_not_mistaken_for_the_hosts()
    {
        var data = $"{_directory}/link/data";
        var script = $"mount -t tmpfs -o size={DiskBytes} {OwnDisk.Label} \"$0\" && echo mounted && exec sleep 600";
        using var holder = new BackgroundProcess($"{_directory}/log", ["unshare", "--mount", "sh", "-c", script, data]);
        await Poll.UntilAsync("the disk is mounted", () => holder.Log == "mounted\n");

        using var disk = OwnDisk.Open(holder.Id, data);

        Assert.Equal(DiskBytes, disk.FreeBytes);

        // The plain path does lead to the host.
        Assert.Equal(HostBytes, new DriveInfo($"/proc/{holder.Id}/root{data}").TotalSize);
    }
}
