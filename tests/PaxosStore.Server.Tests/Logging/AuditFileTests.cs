using Microsoft.Extensions.Logging.Abstractions;
using PaxosStore.Node;
using PaxosStore.Server.Logging;

namespace PaxosStore.Server.Tests;

public sealed class AuditFileTests : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("paxosstore-audit-");

    public void Dispose() => _folder.Delete(recursive: true);

    [Fact]
    public void The_file_is_rotated_and_the_newest_files_are_kept_from_other_users()
    {
        var lines = Enumerable.Range(0, 500).Select(i => $"{{\"line\":{i}}}").ToArray();
        using (var file = Open(Path.Combine(_folder.FullName, "audit.log")))
        {
            Assert.All(lines, line => Assert.True(file.TryWrite(line)));
        }

        var files = _folder.GetFiles().Select(file => file.FullName).Order(StringComparer.Ordinal).ToArray();
        var kept = files.SelectMany(File.ReadAllLines).ToArray();
        Assert.Equal(AuditFile.KeptFiles, files.Length);
        Assert.Equal(lines[^kept.Length..], kept);
        if (!OperatingSystem.IsWindows())
        {
            Assert.All(_folder.GetFiles(), file => Assert.False(file.UnixFileMode.HasFlag(UnixFileMode.OtherRead)));
        }
    }

    [SkippableFact]
    public void A_full_disk_loses_the_line_and_throws_nothing()
    {
        Skip.IfNot(OperatingSystem.IsLinux(), "Only Linux has /dev/full.");
        var path = Path.Combine(_folder.FullName, "audit.log");
        File.CreateSymbolicLink(path, "/dev/full");
        using var file = Open(path);

        Assert.False(file.TryWrite("first"));
        Assert.False(file.TryWrite("second"));
    }

    [Fact]
    public void A_path_that_cannot_be_written_stops_the_start()
    {
        var error = Assert.Throws<MemberStartupException>(() => Open(_folder.FullName));

        Assert.StartsWith("--audit-log: ", error.Message, StringComparison.Ordinal);
    }

    private static AuditFile Open(string path) => new(path, NullLogger.Instance, TimeProvider.System, fileBytes: 200);
}
