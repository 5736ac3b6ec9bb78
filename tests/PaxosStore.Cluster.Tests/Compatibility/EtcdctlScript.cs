using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Compatibility;

/// <summary>Lists the most common etcdctl commands: key operations under one prefix, locks and elections.</summary>
internal static class EtcdctlScript
{
    public static IEnumerable<EtcdctlStep> Steps(string prefix) =>
        [
            .. GetKeyValueSteps(prefix),
            .. GetTransactionSteps(prefix),
            .. GetLeaseSteps(prefix),
            .. GetWatchSteps(prefix),
            .. GetHistorySteps(prefix),
            .. GetClusterSteps(),
            .. GetRecipeSteps(),
        ];

    private static EtcdctlStep[] GetKeyValueSteps(string p) =>
        [
            new(["put", p + "a", "1"]),
            new(["put", p + "a", "2", "--prev-kv"]),
            new(["put", p + "b", "with spaces and ünïcode"]),
            new(["put", p + "c"], Input: "from stdin"),
            new(["put", p + "empty", ""]),
            new(["put", p + "a", "--ignore-value"]),
            new(["put", p + "missing", "--ignore-value"]),
            new(["put", "", "x"]),
            new(["get", p + "a"]),
            new(["get", p + "a", "-w", "json"]),
            new(["get", p + "a", "-w", "fields"]),
            new(["get", p + "missing"]),
            new(["get", p + "missing", "-w", "json"]),
            new(["get", p, "--prefix"]),
            new(["get", p, "--prefix", "--keys-only"]),
            new(["get", p, "--prefix", "--limit", "2", "-w", "json"]),
            new(["get", p, "--prefix", "--sort-by", "MODIFY", "--order", "DESCEND"]),
            new(["get", p, "--prefix", "--sort-by", "VERSION", "--order", "ASCEND", "--print-value-only"]),
            new(["get", p + "a", p + "c"]),
            new(["get", p + "b", "--from-key", "--limit", "1"]),
            new(["get", p + "a", "--consistency", "s"]),
            new(["get", p + "a", "--rev", "999999"]),
            new(["get", p + "a", "--rev", "$REVISION"]),
            new(["del", p + "missing"]),
            new(["del", p + "b", "--prev-kv"]),
            new(["del", p + "a", p + "b", "-w", "json"]),
            new(["put", p + "d/1", "x"]),
            new(["put", p + "d/2", "y"]),
            new(["del", p + "d/", "--prefix"]),
            new(["get", p, "--prefix", "-w", "json"]),
        ];

    private static EtcdctlStep[] GetTransactionSteps(string p) =>
        [
            new(["txn"], Input: $"version(\"{p}t\") = \"0\"\n\nput {p}t first\nget {p}t\n\nget {p}t\n\n"),
            new(["txn"], Input: $"version(\"{p}t\") = \"0\"\n\nput {p}t again\n\nget {p}t\ndel {p}t\n\n"),
            new(
                ["txn", "-w", "json"],
                Input: $"value(\"{p}c\") = \"from stdin\"\ncreate(\"{p}c\") > \"1\"\nmod(\"{p}t\") = \"0\"\n\nput "
                    + $"{p}t second\ndel {p}c\n\n\n"
            ),
            new(["txn"], Input: $"value(\"{p}t\") != \"second\"\n\nput {p}t third\n\nput {p}t fourth\n\n"),
            new(["txn"], Input: $"\nput {p}dup 1\nput {p}dup 2\n\n\n"),
            new(["get", p, "--prefix", "-w", "json"]),
        ];

    private static EtcdctlStep[] GetLeaseSteps(string p) =>
        [
            new(["lease", "grant", "300"]),
            new(["put", p + "leased/1", "x", "--lease", "$LEASE"]),
            new(["put", p + "leased/2", "y", "--lease", "$LEASE"]),
            new(["put", p + "leased/1", "z", "--ignore-lease"]),
            new(["get", p + "leased/1", "-w", "fields"]),
            new(["lease", "timetolive", "$LEASE"]),
            new(["lease", "timetolive", "$LEASE", "--keys"]),
            new(["lease", "timetolive", "$LEASE", "--keys", "-w", "json"]),
            new(["lease", "keep-alive", "$LEASE", "--once"]),
            new(["lease", "list"]),
            new(["lease", "revoke", "$LEASE"]),
            new(["get", p + "leased/", "--prefix", "-w", "json"]),
            new(["lease", "revoke", "$LEASE"]),
            new(["lease", "keep-alive", "$LEASE", "--once"]),
            new(["lease", "timetolive", "$LEASE"]),
            new(["lease", "list"]),
            new(["put", p + "orphan", "x", "--lease", "123abc"]),
            new(["lease", "grant", "99999999999"]),
        ];

    private static EtcdctlStep[] GetWatchSteps(string p) =>
        [
            new(["watch", p, "--prefix", "--rev", "$EARLIER"], IsWatch: true),
            new(["watch", p, "--prefix", "--rev", "$EARLIER", "--prev-kv", "-w", "json"], IsWatch: true),
            new(["watch", p + "a", "--rev", "1"], IsWatch: true),
        ];

    private static EtcdctlStep[] GetHistorySteps(string p) =>
        [
            new(["put", p + "h", "1"]),
            new(["compaction", "$REVISION"]),
            new(["compaction", "$REVISION"]),
            new(["compaction", "999999"]),
            new(["get", p + "a", "--rev", "1"]),
            new(["watch", p, "--prefix", "--rev", "1"], IsWatch: true),
            new(["get", p, "--prefix"]),
        ];

    private static EtcdctlStep[] GetClusterSteps() =>
        [
            new(["endpoint", "health"], AllEndpoints: true),
            new(["endpoint", "status", "-w", "table"], AllEndpoints: true),
            new(["member", "list"]),
            new(["member", "list", "-w", "table"]),
        ];

    /// <summary>
    /// Returns the lock and election commands. They run last, because an election leaves a lease that expires about a
    /// minute later.
    /// </summary>
    private static EtcdctlStep[] GetRecipeSteps() =>
        [
            new(["lock", "l"], IsWatch: true),
            new(["lock", "--ttl", "5", "l", "--", "sh", "-c", "env | grep -c ^ETCD_LOCK_; exit 3"]),
            new(["get", "l/", "--prefix", "--keys-only"]),
            new(["put", "led/1", "somebody"]),
            new(["elect", "--listen", "led"], IsWatch: true),
            new(["elect", "e", "me"], IsWatch: true),
            new(["get", "e/", "--prefix", "--keys-only"]),
            .. EtcdctlCommands
                .OutputFormats.Skip(1)
                .SelectMany(f =>
                    (EtcdctlStep[])
                        [
                            new(["lock", "l", "-w", f], IsWatch: true),
                            new(["elect", "--listen", "led", "-w", f], IsWatch: true),
                            new(["elect", "e", "me", "-w", f], IsWatch: true),
                        ]
                ),
            new(["make-mirror", "--prefix", "k/", "--dest-prefix", "mirror/", "$ENDPOINT"], IsWatch: true),
            new(["get", "mirror/", "--prefix"]),
            new(["make-mirror", "--prefix", "k/", "--no-dest-prefix", "$ENDPOINT"], IsWatch: true),
            new(["get", "a", "b", "--keys-only"]),
        ];
}
