using PaxosStore.Server.Hosting;
using static PaxosStore.Server.Hosting.MemoryReleaser;

namespace PaxosStore.Server.Tests;

public sealed class MemoryReleaserTests : IDisposable
{
    private readonly MemoryReleaser _releaser = new(TimeProvider.System);
    private long _allocated;

    public void Dispose() => _releaser.Dispose();

    [Fact]
    public void An_idle_member_releases_its_memory_once_after_a_busy_period()
    {
        Collection[] steps =
        [
            Sample(allocates: 500, used: 200),
            Sample(allocates: 1, used: 200),
            Sample(allocates: 1, used: 40),
            Sample(allocates: 1, used: 40),
        ];

        Assert.Equal([Collection.None, Collection.Background, Collection.Compacting, Collection.Young], steps);
    }

    [Fact]
    public void A_member_that_stays_idle_releases_the_memory_of_its_start_and_then_only_young_objects()
    {
        var steps = Enumerable.Range(0, 100).Select(_ => Sample(allocates: 5, used: 40)).ToArray();

        Assert.Equal([Collection.Background, Collection.Compacting], steps[..2]);
        Assert.All(steps[2..], step => Assert.Equal(Collection.Young, step));
    }

    [Fact]
    public void An_idle_member_collects_only_when_some_garbage_has_gathered()
    {
        var steps = Enumerable.Range(0, 6).Select(_ => Sample(allocates: 1, used: 40)).ToArray();

        Assert.Equal([Collection.Young, Collection.None, Collection.None, Collection.Young], steps[2..]);
    }

    [Theory]
    [InlineData(50, 40)]
    [InlineData(1, 150)]
    public void A_busy_member_or_a_large_state_is_never_compacted(long allocates, long used)
    {
        Sample(allocates: 500, used: 200);
        Assert.Equal(Collection.Background, Sample(allocates: 1, used: 200));

        Assert.NotEqual(Collection.Compacting, Sample(allocates, used));
    }

    // The sizes are megabytes.
    private Collection Sample(long allocates, long used) =>
        _releaser.Sample(_allocated += allocates << 20, used << 20, committed: 250 << 20);
}
