using PaxosStore.Api.Common;

namespace PaxosStore.Api.Tests.Common;

/// <summary>The settings of etcd's two options for automatic compaction.</summary>
public sealed class AutoCompactionTests
{
    public static TheoryData<string, string, AutoCompaction> Settings => new()
    {
        { "periodic", "0", new AutoCompaction.Off() },
        { "revision", "0", new AutoCompaction.Off() },
        { "periodic", "0h", new AutoCompaction.Off() },
        { "periodic", "8", new AutoCompaction.Periodic(TimeSpan.FromHours(8)) },
        { "periodic", "30m", new AutoCompaction.Periodic(TimeSpan.FromMinutes(30)) },
        { "periodic", "1h30m5.5s", new AutoCompaction.Periodic(TimeSpan.FromSeconds(5405.5)) },
        { "periodic", "1500ms", new AutoCompaction.Periodic(TimeSpan.FromSeconds(1.5)) },
        { "revision", "1000", new AutoCompaction.Revision(1000) },
    };

    [Theory]
    [MemberData(nameof(Settings))]
    public void Both_options_are_read_as_etcd_reads_them(string mode, string retention, AutoCompaction expected) =>
        Assert.Equal(expected, AutoCompaction.Parse(mode, retention));

    [Theory]
    [InlineData("daily", "1")]
    [InlineData("periodic", "")]
    [InlineData("periodic", "-1")]
    [InlineData("periodic", "1d")]
    [InlineData("periodic", "10ms")]
    [InlineData("periodic", "99999999")]
    [InlineData("periodic", "99999999999999999999")]
    [InlineData("revision", "30m")]
    [InlineData("revision", "-5")]
    public void What_can_not_be_read_is_refused(string mode, string retention) =>
        Assert.Throws<FormatException>(() => AutoCompaction.Parse(mode, retention));

    [Fact]
    public void Each_setting_has_its_rule()
    {
        Assert.Null(new AutoCompaction.Off().Rule());
        Assert.Equal(41, new AutoCompaction.Revision(10).Rule()!.Target(TimeSpan.Zero, 51));
        Assert.Equal(TimeSpan.FromSeconds(60), new AutoCompaction.Periodic(TimeSpan.FromMinutes(10)).Rule()!.Interval);
    }
}
