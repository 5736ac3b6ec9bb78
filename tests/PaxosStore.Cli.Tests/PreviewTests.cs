using PaxosStore.Testing;

namespace PaxosStore.Cli.Tests;

public sealed class PreviewTests
{
    [Fact]
    public async Task Revert_and_history_show_each_change_deep_in_a_value()
    {
        await using var api = await ApiHost.StartAsync();
        var same = new string('x', 500);
        (await Run.Async(api, "put", "config", $"{same} max_connections=256 {same} ttl=30 {same}")).AssertSuccess();
        (await Run.Async(api, "put", "config", $"{same} max_connections=100 {same} ttl=9 {same}")).AssertSuccess();

        var revert = (await Run.Async(api, "revert", "config", "--to=2", "--dry-run")).AssertSuccess().Lines[0];
        var history = (await Run.Async(api, "history", "config")).AssertSuccess().Lines[^1];

        Assert.Matches("max_connections=100 .* ttl=9 .* -> .*max_connections=256 .* ttl=30 ", revert);
        Assert.Matches("max_connections=100 .* ttl=9 ", history);
        Assert.DoesNotContain(same, revert + history, StringComparison.Ordinal);
    }
}
