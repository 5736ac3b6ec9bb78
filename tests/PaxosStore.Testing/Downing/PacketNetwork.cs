using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Downing;

/// <summary>
/// Hosts that are network namespaces on one bridge, inside the sandbox. A proxy can stall a connection, but only real
/// packet loss makes TCP back off, which keeps a connection silent long after the network has returned.
/// </summary>
internal sealed class PacketNetwork : IAsyncDisposable
{
    private static int _lastNumber;

    private readonly int _number = Interlocked.Increment(ref _lastNumber);
    private readonly List<Host> _hosts = [];

    private PacketNetwork() { }

    private string Bridge => $"lan{_number}";

    private string Subnet => $"10.{1 + (_number / 256)}.{_number % 256}";

    public static async Task<PacketNetwork> CreateAsync()
    {
        Programs.RequireSandbox();
        var network = new PacketNetwork();
        await RunAsync([
            $"ip link add name {network.Bridge} address 02:00:00:00:00:fe up type bridge",
            $"ip address add {network.Subnet}.254/24 dev {network.Bridge}",
        ]);
        return network;
    }

    /// <summary>Drops all packets from each sender to its receiver for some time.</summary>
    public static Task LoseAsync(IReadOnlyList<(Host From, Host To)> links, TimeSpan duration) =>
        LoseAsync(links, () => Task.Delay(duration));

    /// <summary>
    /// Drops the packets while a step runs, or only those to one TCP port. Several losses may overlap.
    /// </summary>
    public static async Task LoseAsync(
        IReadOnlyList<(Host From, Host To)> links,
        Func<Task> meanwhile,
        int? port = null
    )
    {
        var receivers = links.ToLookup(link => link.To, link => link.From.Address);
        var match = port is null ? "" : $"-p tcp --dport {port}";
        await FilterAsync("-A");
        await meanwhile();
        await FilterAsync("-D");

        Task FilterAsync(string action) =>
            RunAsync(
                from senders in receivers
                let rule = $"INPUT -s {string.Join(',', senders)} {match} -j DROP"
                select $"{string.Join(' ', senders.Key.Enter)} iptables -w {action} {rule}"
            );
    }

    public async Task<Host> AddHostAsync(string name)
    {
        var host = new Host(name, $"{Bridge}-{name}", $"{Subnet}.{_hosts.Count + 1}");
        _hosts.Add(host);
        await RunAsync([
            $"ip netns add {host.Namespace}",
            $"ip link add name {host.Namespace} up master {Bridge} type veth peer name eth0 netns {host.Namespace}",
            $"ip -n {host.Namespace} address add {host.Address}/24 dev eth0",
            $"ip -n {host.Namespace} link set eth0 up",
            $"ip -n {host.Namespace} link set lo up",
        ]);
        return host;
    }

    public async ValueTask DisposeAsync() =>
        await RunAsync([.. _hosts.Select(host => $"ip netns delete {host.Namespace}"), $"ip link delete {Bridge}"]);

    private static async Task RunAsync(IEnumerable<string> commands) =>
        (await Programs.RunAsync("sh", ["-ec", string.Join('\n', commands)])).EnsureSuccess();

    internal sealed record Host(string Name, string Namespace, string Address)
    {
        /// <summary>Gets the words that run a command on this host.</summary>
        public string[] Enter => ["nsenter", $"--net=/run/netns/{Namespace}"];
    }
}
