using PaxosStore.Testing.Processes;

namespace PaxosStore.Cluster.Tests.Compatibility;

/// <summary>
/// Lists every command and flag of etcdctl 3.5 that <see cref="EtcdctlScript"/> does not cover. Later commands
/// depend on earlier ones. Errors that etcdctl detects without a server are omitted.
/// </summary>
internal static class EtcdctlCommands
{
    /// <summary>
    /// Gets the output formats that are compared for every command. Only the member, endpoint and snapshot commands
    /// also support tables.
    /// </summary>
    public static IReadOnlyList<string> OutputFormats { get; } = ["simple", "json", "fields", "protobuf"];

    /// <summary>Gets the commands, flags and output formats that are not compared, keyed by reason.</summary>
    public static IReadOnlyDictionary<string, string[]> NotCompared { get; } =
        new Dictionary<string, string[]>
        {
            ["does not contact a server"] =
            [
                "help",
                "version",
                "completion bash",
                "completion fish",
                "completion powershell",
                "completion zsh",
            ],
            ["works on files of etcd's version 2"] = ["migrate"],
            ["the session sets it for every step"] = ["--endpoints"],
            ["affects only the connection; covered by TlsTests"] =
            [
                "--cacert",
                "--cert",
                "--key",
                "--insecure-skip-tls-verify",
                "--insecure-transport",
                "make-mirror --dest-cacert",
                "make-mirror --dest-cert",
                "make-mirror --dest-key",
                "make-mirror --dest-insecure-transport",
            ],
            ["requires DNS discovery"] = ["--discovery-srv", "--discovery-srv-name", "--insecure-discovery"],
            ["prints client internals"] = ["--debug"],
            ["prints the same in each format"] =
            [
                "auth enable -w",
                "auth disable -w",
                "check datascale -w",
                "check perf -w",
                "compaction -w",
                "defrag -w",
                "make-mirror -w",
                "snapshot restore -w",
                "snapshot save -w",
            ],
        };

    /// <summary>Gets the slow <c>check</c> commands. Only the full profile runs them.</summary>
    public static IReadOnlyList<EtcdctlStep> Checks { get; } =
    [
        new(["check", "perf", "--load=s", "--auto-compact", "--auto-defrag", "--prefix=/perf/"]),
        new(["check", "perf", "--load=m", "--auto-compact", "--auto-defrag"]),
        new(["check", "datascale", "--load=s", "--auto-compact", "--auto-defrag", "--prefix=/datascale/"]),
    ];

    /// <summary>Returns the remaining commands.</summary>
    public static IEnumerable<EtcdctlStep> Steps() =>
        [
            .. GetKeyValueSteps(),
            .. GetTransactionSteps(),
            .. GetWatchSteps(),
            .. GetLeaseSteps(),
            .. GetMaintenanceSteps(),
            .. GetBackupSteps(),
            .. GetEndpointSteps(),
            .. GetMemberSteps(),
            .. GetFormatSteps(),
            .. GetUserSteps(),
        ];

    private static EtcdctlStep[] GetKeyValueSteps() =>
        [
            new(["put", "k/a", "1"]),
            new(["put", "k/b", "2"]),
            new(["put", "k/c", "3"]),
            new(["put", "k/b", "4", "--prev-kv"]),
            new(["put", "k/z"], Input: "line 1\nline 2\n"),
            new(["put", "k/m", "--", "-1"]),
            new(["get", "k/", "--prefix", "--hex"]),
            new(["get", "k/", "--prefix", "--hex", "--keys-only"]),
            new(["get", "k/", "--prefix", "-w", "fields"]),
            new(["get", "k/", "--prefix", "--print-value-only"]),
            new(["get", "k/", "--prefix", "--count-only", "-w", "fields"]),
            new(["get", "k/b", "--from-key"]),
            new(["get", "", "--from-key", "--limit", "2"]),
            new(["get", "", "--prefix", "--limit", "2"]),
            new(["get", "k/", "--prefix", "--sort-by", "CREATE"]),
            new(["get", "k/", "--prefix", "--sort-by", "KEY", "--order", "DESCEND"]),
            new(["get", "k/", "--prefix", "--sort-by", "VALUE", "--order", "DESCEND", "--limit", "2"]),
            new(["get", "k/", "--prefix", "--sort-by", "MODIFY", "--order", "ASCEND"]),
            new(["get", "k/", "--prefix", "--sort-by", "VERSION", "--order", "DESCEND", "--limit", "1"]),
            new(["get", "k/", "--prefix", "--rev", "3"]),
            new(["get", "k/b", "--rev", "3", "-w", "json"]),
            new(["get", "k/c", "k/a"]),
            new([
                "get",
                "k/a",
                "--command-timeout",
                "4s",
                "--dial-timeout",
                "4s",
                "--keepalive-time",
                "1s",
                "--keepalive-timeout",
                "1s",
            ]),
            new(["put", "zz/1", "x"]),
            new(["put", "zz/2", "y"]),
            new(["put", "zz/3", "z"]),
            new(["del", "zz/1", "zz/2", "--prev-kv"]),
            new(["del", "zz/1", "zz/2", "--range"]),
            new(["del", "zz/", "--prefix", "--prev-kv"]),
            new(["put", "zz/4", "x"]),
            new(["del", "zz/", "--from-key", "--prev-kv"]),
        ];

    private static EtcdctlStep[] GetTransactionSteps() =>
        [
            new(
                ["txn", "--interactive"],
                Input: "mod(\"k/a\") > \"0\"\nver(\"k/a\") > \"0\"\n\nput k/t 1\nget k/a\n\nput k/t 2\n\n"
            ),
            new(
                ["txn", "-i"],
                Input: "value(\"k/t\") = \"1\"\nversion(\"k/t\") = \"1\"\n\ndel k/t\nget k/t\n\nget k/t\n\n"
            ),
            new(["txn", "-i"], Input: "val(\"k/t\") < \"9\"\n\n\nput k/t \"quoted value\"\nget k/t\n\n"),
            new(["txn", "-i"], Input: "create(\"k/t\") != \"0\"\n\nput k/t \"more words\"\n\n\n"),
            new(["txn"], Input: "\nget k/ --prefix --limit 2\nput k/t x --prev-kv\ndel k/z --prev-kv\n\n\n"),
        ];

    private static EtcdctlStep[] GetWatchSteps() =>
        [
            new(["watch", "k/", "--prefix", "--rev", "2", "--prev-kv"], IsWatch: true),
            new(["watch", "k/a", "k/c", "--rev", "2", "--hex"], IsWatch: true),
            new(["watch", "k/b", "--rev", "2", "--progress-notify"], IsWatch: true),
            new(["watch", "-i"], Input: "watch k/b --rev 2\n", IsWatch: true),
            new(["watch", "-i"], Input: "watch k/none\nprogress\n", IsWatch: true),
            new(["watch", "--interactive"], Input: "watch k/ --prefix --rev 2 --prev-kv\nprogress\n", IsWatch: true)
            {
                KnownDifference = "progress never overtakes events",
            },
            new(["watch", "k/b", "--rev", "2", "--", "sh", "-c", "env | grep ^ETCD_WATCH_ | sort"], IsWatch: true),
            new(["watch", "-i"], Input: "watch k/b --rev 2 -- echo event\n", IsWatch: true),
        ];

    private static EtcdctlStep[] GetLeaseSteps() =>
        [
            new(["lease", "grant", "300"]),
            new(["put", "k/leased", "1", "--lease=$LEASE"]),
            new(["lease", "keep-alive", "$LEASE"], IsWatch: true),
            new(["lease", "timetolive", "$LEASE", "--keys", "-w", "fields"]),
            new(["lease", "timetolive", "123456789abcdef"]),
            new(["lease", "revoke", "$LEASE"]),
            new(["lease", "revoke", "123456789abcdef"]),
            new(["get", "k/leased"]),
        ];

    private static EtcdctlStep[] GetMaintenanceSteps() =>
        [
            new(["alarm", "list"]),
            new(["alarm", "disarm"]),
            new(["alarm", "list", "-w", "json"]),
            new(["defrag"]),
            new(["defrag"], AllEndpoints: true),
            new(["defrag", "--cluster"], Distinct: true),
            new(["compaction", "5"]),
            new(["compaction", "$REVISION", "--physical"]),
            new(["compaction", "5", "--physical"]),
            new(["get", "k/a", "--rev", "3"]),
            new(["watch", "k/", "--prefix", "--rev", "3"], IsWatch: true),
        ];

    /// <summary>Returns the commands for backups. In 3.5 both etcdctl and etcdutl check and restore them.</summary>
    private static EtcdctlStep[] GetBackupSteps() =>
        [
            new(["put", "k/last", "1"]),
            new(["snapshot", "save", "$DIRECTORY/backup"]),
            .. ((string[])["etcdctl", "etcdutl"]).SelectMany(tool =>
                GetRestoreSteps(tool).Select(s => s with { Tool = tool })
            ),
            new(["defrag", "--data-dir", "$DIRECTORY/etcdctl-plain"]),
        ];

    private static EtcdctlStep[] GetRestoreSteps(string tool)
    {
        string[] plain = ["snapshot", "restore", "$DIRECTORY/backup", "--data-dir", $"$DIRECTORY/{tool}-plain"];
        string[] member =
        [
            "snapshot",
            "restore",
            "$DIRECTORY/backup",
            "--data-dir",
            $"$DIRECTORY/{tool}-member",
            "--wal-dir",
            $"$DIRECTORY/{tool}-wal",
            "--skip-hash-check",
            "--name",
            "n1",
            "--initial-cluster",
            "n1=http://127.0.0.1:9,n2=http://127.0.0.1:99",
            "--initial-advertise-peer-urls",
            "http://127.0.0.1:9",
            "--initial-cluster-token",
            "token",
        ];
        string[] ahead =
        [
            "snapshot",
            "restore",
            "$DIRECTORY/backup",
            "--data-dir",
            $"$DIRECTORY/{tool}-ahead",
            "--bump-revision",
            "1000",
            "--mark-compacted",
            "--initial-memory-map-size",
            "100000000",
        ];
        return
        [
            .. ((string[])["simple", "json", "fields", "table", "protobuf"]).Select(f => new EtcdctlStep([
                "snapshot",
                "status",
                "$DIRECTORY/backup",
                "-w",
                f,
            ])),
            new(plain),
            new(["snapshot", "status", $"$DIRECTORY/{tool}-plain/member/snap/db"]),
            new(member),
            new(ahead),
            new(["snapshot", "status", $"$DIRECTORY/{tool}-ahead/member/snap/db"]),
        ];
    }

    private static EtcdctlStep[] GetEndpointSteps() =>
        [
            new(["endpoint", "health"]),
            new(["endpoint", "health", "--cluster"]),
            new(["endpoint", "health", "-w", "table"]),
            new(["endpoint", "status"]),
            new(["endpoint", "status", "--cluster"]),
            new(["endpoint", "status", "--cluster", "-w", "table"]),
            new(["endpoint", "hashkv"]),
            new(["endpoint", "hashkv", "--cluster"]),
            new(["endpoint", "hashkv", "--rev", "$REVISION"]),
            new(["endpoint", "hashkv", "-w", "table"], AllEndpoints: true),
            new(["move-leader", "$FOLLOWER"], AllEndpoints: true),
            new(["endpoint", "health"], AllEndpoints: true),
        ];

    /// <summary>
    /// Returns the commands for members. Each uses a new address: etcd derives a member's ID from the address and the
    /// time in seconds, and a removed ID never returns.
    /// </summary>
    private static EtcdctlStep[] GetMemberSteps() =>
        [
            new(["member", "list", "--hex"]),
            new(["member", "add", "voter", "--peer-urls", "http://127.0.0.1:7"]),
            new(["member", "remove", "$MEMBER"]),
            new(["member", "add", "late", "--learner", "--peer-urls", "http://127.0.0.1:9"]),
            new(["member", "add", "later", "--learner", "--peer-urls", "http://127.0.0.1:9"])
            {
                KnownDifference = "a member added twice within a second",
            },
            new(["member", "list", "-w", "table"]),
            new(["member", "promote", "$MEMBER"]),
            new(["member", "promote", "123456789abcdef"]),
            new(["member", "update", "123456789abcdef", "--peer-urls", "http://127.0.0.1:9"]),
            new(["member", "update", "$MEMBER", "--peer-urls", "http://127.0.0.1:99"]),
            new(["member", "remove", "$MEMBER"]),
            new(["member", "remove", "$MEMBER"]),
            new(["member", "remove", "123456789abcdef"]),
            new(["member", "list"]),
        ];

    /// <summary>Returns the commands in the output formats other than simple, which the other steps use.</summary>
    private static IEnumerable<EtcdctlStep> GetFormatSteps() =>
        OutputFormats
            .Skip(1)
            .SelectMany(
                (f, i) =>
                    (EtcdctlStep[])
                        [
                            new(["put", "f", f, "--prev-kv", "-w", f]),
                            new(["watch", "f", "--rev", "$REVISION", "-w", f], IsWatch: true),
                            new(["get", "f", "-w", f]),
                            new(["txn", "-w", f], Input: "\nget f\nput f 1\n\n\n"),
                            new(["del", "f", "--prev-kv", "-w", f]),
                            new(["lease", "grant", "3000", "-w", f]),
                            new(["lease", "grant", "3000"]),
                            new(["lease", "timetolive", "$LEASE", "-w", f]),
                            new(["lease", "keep-alive", "$LEASE", "--once", "-w", f]),
                            new(["lease", "list", "-w", f]),
                            new(["lease", "revoke", "$LEASE", "-w", f]),
                            new(["alarm", "list", "-w", f]),
                            new(["alarm", "disarm", "-w", f]),
                            new(["endpoint", "health", "-w", f]),
                            new(["endpoint", "status", "-w", f], AllEndpoints: true),
                            new(["endpoint", "hashkv", "-w", f]),
                            new(["move-leader", "$FOLLOWER", "-w", f], AllEndpoints: true),
                            new([
                                "member",
                                "add",
                                "f",
                                "--learner",
                                "--peer-urls",
                                $"http://127.0.0.1:{10 + i}",
                                "-w",
                                f,
                            ]),
                            new(["member", "list", "-w", f]),
                            new(["member", "promote", "$MEMBER", "-w", f]),
                            new(["member", "update", "$MEMBER", "--peer-urls", "http://127.0.0.1:99", "-w", f])
                            {
                                KnownDifference = "updating a learner's URL",
                            },
                            new(["member", "remove", "$MEMBER", "-w", f]),
                            new(["auth", "status", "-w", f]),
                            new(["role", "add", "f", "-w", f]),
                            new(["role", "grant-permission", "f", "read", "f", "g", "-w", f]),
                            new(["role", "get", "f", "-w", f]),
                            new(["role", "list", "-w", f]),
                            new(["user", "add", "f", "--new-user-password", "f", "-w", f]),
                            new(["user", "grant-role", "f", "f", "-w", f]),
                            new(["user", "get", "f", "-w", f]),
                            new(["user", "list", "-w", f]),
                            new(["user", "passwd", "f", "--interactive=false", "-w", f], Input: "new\n"),
                            new(["user", "revoke-role", "f", "f", "-w", f]),
                            new(["user", "delete", "f", "-w", f]),
                            new(["role", "revoke-permission", "f", "f", "g", "-w", f]),
                            new(["role", "delete", "f", "-w", f]),
                        ]
            );

    private static EtcdctlStep[] GetUserSteps()
    {
        string[] root = ["--user", "root:secret"];
        string[] ann = ["--user", "ann", "--password", "pw"];
        return
        [
            new(["user", "add", "root:secret"]),
            new(["user", "add", "ann", "--interactive=false"], Input: "pw\n"),
            new(["user", "add", "bob", "--new-user-password", "pw"]),
            new(["user", "add", "cn", "--no-password"]),
            new(["role", "add", "r"]),
            new(["role", "grant-permission", "r", "readwrite", "k/", "--prefix"]),
            new(["role", "grant-permission", "r", "read", "zz", "--from-key"]),
            new(["role", "get", "r"]),
            new(["role", "list"]),
            new(["user", "grant-role", "ann", "r"]),
            new(["user", "get", "ann"]),
            new(["user", "get", "ann", "--detail"]),
            new(["user", "list"]),
            new(["auth", "enable"]),
            new([.. root, "auth", "status"]),
            new(["get", "k/a"]),
            new([.. root, "role", "get", "root"]) { KnownDifference = "what the role root may do" },
            new([.. root, "get", "k/a"]),
            new([.. ann, "get", "k/a"]),
            new([.. ann, "put", "k/a", "9"]),
            new([.. ann, "put", "other", "9"]),
            new([.. ann, "member", "list"]),
            new([.. ann, "user", "list"]),
            new([.. ann, "watch", "other"], IsWatch: true),
            new([.. ann, "txn"], Input: "\nput k/a 10\nput other 1\n\n\n"),
            new([.. ann, "lease", "grant", "3000"]),
            new([.. ann, "defrag"]) { KnownDifference = "the code of a refused defragmentation" },
            new(
                [
                    .. root,
                    "make-mirror",
                    "--prefix",
                    "k/",
                    "--dest-prefix",
                    "copy/",
                    "--dest-user",
                    "root",
                    "--dest-password",
                    "secret",
                    "$ENDPOINT",
                ],
                IsWatch: true
            ),
            new([.. root, "get", "copy/", "--prefix"]),
            new([.. root, "user", "passwd", "ann", "--interactive=false"], Input: "new\n"),
            new([.. ann, "get", "k/a"]),
            new(["--user", "ann:new", "get", "k/a"]),
            new([.. root, "role", "revoke-permission", "r", "zz", "--from-key"]),
            new([.. root, "role", "revoke-permission", "r", "zz", "--from-key"]),
            new([.. root, "role", "revoke-permission", "r", "k/", "--prefix"]),
            new([.. root, "user", "revoke-role", "ann", "r"]),
            new(["--user", "ann:new", "get", "k/a"]),
            new([.. root, "role", "delete", "r"]),
            new([.. root, "user", "delete", "bob"]),
            new([.. root, "user", "get", "bob"]),
            new([.. root, "endpoint", "health"]),
            new([.. root, "auth", "disable"]),
            new(["get", "k/a"]),
        ];
    }
}
