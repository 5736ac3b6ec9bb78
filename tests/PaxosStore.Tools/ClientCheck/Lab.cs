using PaxosStore.Testing;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Tools.ClientCheck;

/// <summary>A network namespace with one address.</summary>
internal sealed record LabHost(string Name, int Number)
{
    public string Address => $"10.0.0.{Number}";

    /// <summary>Gets the mount point of a member's disk.</summary>
    public string Disk => $"/run/{Name}";

    public string DataDirectory => $"{Disk}/data";

    /// <summary>Gets the words that run a command on this host.</summary>
    public string[] Enter => ["nsenter", $"--net=/run/netns/{Name}"];

    public OwnDisk OpenDisk() => OwnDisk.Open(Environment.ProcessId, Disk);

    /// <summary>Changes the firewall of this host.</summary>
    public Task FilterAsync(string rule) => Lab.RunAsync($"{string.Join(' ', Enter)} iptables {rule}");
}

/// <summary>
/// The hosts, disks and certificates of one run. The run is the first process of its own namespaces, so all processes,
/// links and mounts end with it. Its current directory holds the certificates, the configuration files and the logs.
/// </summary>
internal static class Lab
{
    /// <summary>The words that start a run in its own namespaces.</summary>
    public static readonly string[] Isolate = ["unshare", "--net", "--pid", "--fork", "--mount-proc"];

    public static readonly LabHost[] Members = [new("n1", 1), new("n2", 2), new("n3", 3)];

    /// <summary>The hosts of Consul's client agents.</summary>
    public static readonly LabHost[] Agents = [new("agent1", 11), new("agent2", 12), new("agent3", 13)];

    public static async Task CreateAsync()
    {
        if (Environment.ProcessId != 1)
        {
            throw new InvalidOperationException("a run changes the network, so only 'clients' may start it");
        }

        await RunAsync(
            """
            mount -t tmpfs tmpfs /run
            ip link set lo up
            ip link add name switch address 02:00:00:00:00:fe up type bridge
            ip address add 10.0.0.254/24 dev switch
            """
        );
        foreach (var host in Members.Concat(Agents))
        {
            await RunAsync(
                $"""
                ip netns add {host.Name}
                ip link add name {host.Name} up master switch type veth peer name eth0 netns {host.Name}
                ip -n {host.Name} address add {host.Address}/24 dev eth0
                ip -n {host.Name} link set eth0 up
                ip -n {host.Name} link set lo up
                """
            );
        }

        // The images lie in memory, so that one member's fsync does not wait for the writes of the others.
        foreach (var disk in Members.Select(member => member.Disk))
        {
            await RunAsync(
                $"""
                mkfs.ext4 -q -m 0 -L {OwnDisk.Label} -E lazy_journal_init=1 {disk}.image 4G
                mount --mkdir -o loop,noinit_itable {disk}.image {disk}
                """
            );
        }

        WriteCertificates();
    }

    /// <summary>Runs a shell script, which must succeed.</summary>
    public static async Task RunAsync(string script) =>
        (await Programs.RunAsync("sh", ["-ec", script])).EnsureSuccess();

    private static void WriteCertificates()
    {
        using var authority = new TestAuthority("authority");
        File.WriteAllText("ca.crt", authority.Pem);
        var member = authority.Issue("member", [.. Members.Select(host => host.Address)]);
        member.Write(".", "member");
        File.WriteAllText("member.pem", member.Key + member.Chain);
        authority.Issue("root").Write(".", "root");
        authority.Issue("app").Write(".", "app");

        // etcd's JSON gateway refuses a certificate with a common name.
        authority.Issue("").Write(".", "nameless");
    }
}
