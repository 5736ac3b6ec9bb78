namespace PaxosStore.Server.Tests;

/// <summary>The flags of etcd 3.4, 3.5 and 3.6 with their defaults.</summary>
internal static class EtcdFlagList
{
    // Each line: the minor versions that have the flag with this default, the flag, the default.
    private const string Table = """
        456 name=default
        456 data-dir=default.etcd
        456 wal-dir=
        45  snapshot-count=100000
        6   snapshot-count=10000
        456 heartbeat-interval=100
        456 election-timeout=1000
        456 initial-election-tick-advance=true
        456 listen-peer-urls=http://localhost:2380
        456 listen-client-urls=http://localhost:2379
        456 listen-client-http-urls=
        456 max-snapshots=5
        456 max-wals=5
        456 quota-backend-bytes=0
        456 backend-batch-interval=0s
        456 backend-batch-limit=0
        456 max-txn-ops=128
        456 max-request-bytes=1572864
        456 max-concurrent-streams=4294967295
        456 grpc-keepalive-min-time=5s
        456 grpc-keepalive-interval=2h
        456 enable-grpc-gateway=true
        456 grpc-keepalive-timeout=20s
        456 initial-advertise-peer-urls=http://localhost:2380
        456 initial-cluster=default=http://localhost:2380
        456 initial-cluster-state=new
        456 initial-cluster-token=etcd-cluster
        456 advertise-client-urls=http://localhost:2379
        456 discovery=
        45  discovery-fallback=proxy
        6   discovery-fallback=exit
        456 discovery-proxy=
        456 discovery-srv=
        456 discovery-srv-name=
        456 strict-reconfig-check=true
        4   pre-vote=false
        56  pre-vote=true
        456 auto-compaction-retention=0
        456 auto-compaction-mode=periodic
        45  enable-v2=false
        4   next-cluster-version-compatible=false
        456 cert-file=
        456 key-file=
        456 client-cert-auth=false
        456 client-crl-file=
        456 client-cert-allowed-hostname=
        456 trusted-ca-file=
        456 auto-tls=false
        456 peer-cert-file=
        456 peer-key-file=
        456 peer-client-cert-auth=false
        456 peer-trusted-ca-file=
        456 peer-cert-allowed-cn=
        456 peer-cert-allowed-hostname=
        456 peer-auto-tls=false
        456 peer-crl-file=
        456 cipher-suites=
        456 cors=*
        456 host-whitelist=*
        456 tls-min-version=TLS1.2
        456 tls-max-version=
        456 auth-token=simple
        456 bcrypt-cost=10
        456 auth-token-ttl=300
        456 enable-pprof=false
        456 metrics=basic
        456 listen-metrics-urls=
        4   logger=capnslog
        56  logger=zap
        456 log-outputs=default
        456 log-level=info
        45  proxy=off
        45  proxy-failure-wait=5000
        45  proxy-refresh-interval=30000
        45  proxy-dial-timeout=1000
        45  proxy-write-timeout=5000
        45  proxy-read-timeout=0
        456 experimental-initial-corrupt-check=false
        456 experimental-corrupt-check-time=0s
        45  experimental-enable-v2v3=
        4   experimental-backend-bbolt-freelist-type=array
        456 experimental-enable-lease-checkpoint=false
        456 experimental-enable-lease-checkpoint-persist=false
        456 experimental-compaction-batch-limit=1000
        456 experimental-peer-skip-client-san-verification=false
        456 experimental-watch-progress-notify-interval=10m
        456 experimental-warning-apply-duration=100ms
        456 force-new-cluster=false
        456 unsafe-no-fsync=false
        4   debug=false
        4   log-package-levels=
        56  backend-bbolt-freelist-type=map
        56  socket-reuse-port=false
        56  socket-reuse-address=false
        56  raft-read-timeout=5s
        56  raft-write-timeout=5s
        5   v2-deprecation=not-yet
        6   v2-deprecation=write-only
        56  client-cert-file=
        56  client-key-file=
        56  peer-client-cert-file=
        56  peer-client-key-file=
        56  self-signed-cert-validity=1
        56  enable-log-rotation=false
        56  log-rotation-config-json={"maxsize": 100, "maxage": 0, "maxbackups": 0, "localtime": false, "compress": false}
        56  experimental-enable-distributed-tracing=false
        56  experimental-distributed-tracing-address=localhost:4317
        56  experimental-distributed-tracing-service-name=etcd
        56  experimental-distributed-tracing-instance-id=
        56  experimental-distributed-tracing-sampling-rate=0
        56  experimental-compact-hash-check-enabled=false
        56  experimental-compact-hash-check-time=1m
        56  experimental-compaction-sleep-interval=10ms
        56  experimental-downgrade-check-time=5s
        56  experimental-memory-mlock=false
        56  experimental-txn-mode-write-with-shared-buffer=true
        56  experimental-bootstrap-defrag-threshold-megabytes=0
        56  experimental-stop-grpc-service-on-defrag=false
        6   memory-mlock=false
        6   feature-gates=
        6   discovery-token=
        6   discovery-endpoints=
        6   discovery-dial-timeout=2s
        6   discovery-request-timeout=5s
        6   discovery-keepalive-time=2s
        6   discovery-keepalive-timeout=6s
        6   discovery-insecure-transport=true
        6   discovery-insecure-skip-tls-verify=false
        6   discovery-cert=
        6   discovery-key=
        6   discovery-cacert=
        6   discovery-user=
        6   discovery-password=
        6   log-format=json
        6   warning-unary-request-duration=300ms
        6   enable-distributed-tracing=false
        6   distributed-tracing-address=localhost:4317
        6   distributed-tracing-service-name=etcd
        6   distributed-tracing-instance-id=
        6   distributed-tracing-sampling-rate=0
        6   corrupt-check-time=0s
        6   compact-hash-check-time=1m
        6   compaction-batch-limit=1000
        6   peer-skip-client-san-verification=false
        6   watch-progress-notify-interval=10m
        6   warning-apply-duration=100ms
        6   bootstrap-defrag-threshold-megabytes=0
        6   experimental-warning-unary-request-duration=300ms
        6   max-learners=1
        6   compaction-sleep-interval=10ms
        6   downgrade-check-time=5s
        56  experimental-snapshot-catchup-entries=5000
        6   snapshot-catchup-entries=5000
        4   log-output=default
        """;

    /// <summary>Returns the flags and default values of an etcd minor version.</summary>
    internal static (string Name, string Default)[] Of(int minor) =>
        [
            .. Table
                .Split('\n')
                .Select(line =>
                    line.Split(
                        (char[])[' ', '='],
                        3,
                        StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries
                    )
                )
                .Where(parts => parts[0].Contains($"{minor}", StringComparison.Ordinal))
                .Select(parts => (parts[1], parts.Length > 2 ? parts[2] : "")),
        ];
}
