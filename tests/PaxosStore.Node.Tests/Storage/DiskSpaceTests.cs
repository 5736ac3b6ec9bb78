using Microsoft.Extensions.Time.Testing;
using PaxosStore.Node.Storage;

namespace PaxosStore.Node.Tests.Storage;

/// <summary><c>DiskSpace</c> keeps a reserve free and briefly caches the available space.</summary>
public sealed class DiskSpaceTests
{
    private readonly FakeTimeProvider _time = new();
    private long _available = DiskSpace.Reserve + 1_000;
    private int _queries;

    [Fact]
    public void The_reserve_does_not_count_as_free_space()
    {
        var space = Space();
        Assert.True(space.HasRoom(1_000));
        Assert.False(space.HasRoom(1_001));
    }

    [Fact]
    public void Free_space_is_cached_for_200_milliseconds()
    {
        var space = Space();
        Assert.True(space.HasRoom(0));
        _available = 0;
        _time.Advance(TimeSpan.FromMilliseconds(199));
        Assert.True(space.HasRoom(0));
        _time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.False(space.HasRoom(0));
        _available = long.MaxValue;
        _time.Advance(TimeSpan.FromMilliseconds(200));
        Assert.True(space.HasRoom(1L << 40));
        Assert.Equal(3, _queries);
    }

    [Fact]
    public void Free_space_is_read_from_the_file_system()
    {
        var space = new DiskSpace(Path.GetTempPath(), TimeProvider.System);
        Assert.True(space.HasRoom(0));
        Assert.False(space.HasRoom(long.MaxValue / 2));
    }

    private DiskSpace Space() => new(_time, () =>
        {
            _queries++;
            return _available;
        });
}
