using PaxosStore.Server.Hosting;
using static PaxosStore.Server.Hosting.MemoryReleaser;

namespace PaxosStore.Server.Tests;

public sealed class MemoryReleaserTests : IDisposable
{
    private readonly MemoryReleaser _releaser = new(TimeProvider.System);
    private long _allocated;

    public void Dispose() => _releaser.Dispose();

    [Fact]
    public void An_idle_node_releases_its_memory_once_after_a_busy_period()
    {
        Collection[] steps =
        [
            Sample(allocates: 500, used: 200),
            Sample(allocates: 1, used: 200),
            Sample(allocates: 1, used: 40),
            Sample(allocates: 1, used: 40),
        ];

        Assert.Equal([Collection.None, Collection.Background, Collection.Compacting, Collection.None], steps);
    }

    [Fact]
    public void A_node_that_stays_idle_never_collects()
    {
        var steps = Enumerable.Range(0, 100).Select(_ => Sample(allocates: 5, used: 40));

        Assert.All(steps, step => Assert.Equal(Collection.None, step));
    }

    [Theory]
    [InlineData(50, 40)]
    [InlineData(1, 150)]
    public void A_busy_node_or_a_large_state_is_never_paused(long allocates, long used)
    {
        Sample(allocates: 500, used: 200);
        Assert.Equal(Collection.Background, Sample(allocates: 1, used: 200));

        Assert.Equal(Collection.None, Sample(allocates, used));
    }

    // The sizes are megabytes.
    private Collection Sample(long allocates, long used) =>
        _releaser.Sample(_allocated += allocates << 20, used << 20, committed: 250 << 20);
}
