using PaxosStore.Server.Hosting;

namespace PaxosStore.Server.Tests;

public sealed class DashboardOptionTests
{
    [Theory]
    [InlineData("http://127.0.0.1:2379/ui/")]
    [InlineData("http://127.0.0.1:2379/ui/", "--consul", "--zookeeper")]
    [InlineData("http://[::1]:2379/ui/", "--listen-client-urls=http://[::1]:2379")]
    [InlineData("http://127.0.0.1:2379/ui/", "--listen-client-urls=http://0.0.0.0:2379", "--ui")]
    [InlineData(null, "--ui=false")]
    [InlineData(null, "--listen-client-urls=http://0.0.0.0:2379")]
    [InlineData(null, "--listen-client-urls=http://127.0.0.1:2379,http://10.0.0.1:2379")]
    [InlineData(null, "--listen-client-http-urls=http://0.0.0.0:2381")]
    [InlineData(null, "--consul-listen-urls=http://0.0.0.0:8500")]
    [InlineData(null, "--zookeeper-listen-urls=tcp://0.0.0.0:2181")]
    public void The_dashboard_is_on_by_default_only_on_loopback(string? address, params string[] arguments) =>
        Assert.Equal(address, DashboardHosting.LocalAddress(TestOptions.From(arguments)));
}
