using static PaxosStore.Cluster.Tests.Pressure.PressureData;

namespace PaxosStore.Cluster.Tests.Pressure;

/// <summary>Attacks each operation of the HTTP facade.</summary>
internal static class HttpAttacks
{
    public static IEnumerable<Attack> All =>
        [
            Create("get", "GET", $"/kv/{Root}large/0") with
            {
                NeedsChurn = true,
            },
            Create("put", "PUT", $"/kv/{Junk}", new byte[1_500_000]) with
            {
                Writes = true,
            },
            Create("delete", "DELETE", $"/kv/{Junk}{new string('j', 60_000)}"),
            Create("list", "GET", $"/kv?prefix={Root}&limit=1000") with
            {
                NeedsChurn = true,
            },
            Create("watch", "GET", $"/watch?prefix={Root}") with
            {
                NeedsChurn = true,
            },
        ];

    private static Attack Create(string name, string method, string target, byte[]? body = null) =>
        new($"http {name}", () => attacker => attacker.SendAsync(method, attacker.Member.Etcd, target, body));
}
