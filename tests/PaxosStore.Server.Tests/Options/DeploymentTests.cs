using System.Text.RegularExpressions;

namespace PaxosStore.Server.Tests;

/// <summary>
/// Real command lines and environments of etcd, from guides, compose files, packages and manifests. Each starts a
/// member here unchanged.
/// </summary>
public sealed class DeploymentTests
{
    // Leading words of the form VARIABLE=value are the environment. Quotation marks stay, as compose files in list form
    // keep them.
    [Theory]
    [InlineData(
        "containers of the release notes",
        1,
        "--name s1 --data-dir /etcd-data --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "
            + "http://0.0.0.0:2379 --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "
            + "http://0.0.0.0:2380 --initial-cluster s1=http://0.0.0.0:2380 --initial-cluster-token tkn "
            + "--initial-cluster-state new --log-level info --logger zap --log-outputs stderr "
            + "--auto-compaction-retention 1 -cors=*",
        1
    )]
    [InlineData(
        "the same by variables",
        1,
        "ETCD_NAME=etcd-s1 ETCD_DATA_DIR=/var/lib/etcd ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 "
            + "ETCD_ADVERTISE_CLIENT_URLS=http://0.0.0.0:2379",
        1
    )]
    [InlineData(
        "Bitnami, one member",
        1,
        "ALLOW_NONE_AUTHENTICATION=yes ETCD_ADVERTISE_CLIENT_URLS=http://0.0.0.0:2379 "
            + "ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379",
        1
    )]
    [InlineData(
        "Bitnami, three members",
        0,
        "ALLOW_NONE_AUTHENTICATION=yes ETCD_NAME=etcd1 ETCD_INITIAL_ADVERTISE_PEER_URLS=http://etcd1:2380 "
            + "ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380 ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 "
            + "ETCD_ADVERTISE_CLIENT_URLS=http://etcd1:2379 ETCD_INITIAL_CLUSTER_TOKEN=etcd-cluster "
            + "ETCD_INITIAL_CLUSTER=etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380 "
            + "ETCD_INITIAL_CLUSTER_STATE=new",
        3
    )]
    [InlineData(
        "Patroni's compose file",
        1,
        "ETCD_LISTEN_PEER_URLS=http://0.0.0.0:2380 ETCD_LISTEN_CLIENT_URLS=http://0.0.0.0:2379 "
            + "ETCD_INITIAL_CLUSTER=etcd1=http://etcd1:2380,etcd2=http://etcd2:2380,etcd3=http://etcd3:2380 "
            + "ETCD_INITIAL_CLUSTER_STATE=new ETCD_INITIAL_CLUSTER_TOKEN=tutorial ETCD_UNSUPPORTED_ARCH=arm64 "
            + "--name etcd1 --initial-advertise-peer-urls http://etcd1:2380",
        3
    )]
    [InlineData(
        "/etc/default/etcd, quoted by a compose file",
        0,
        "ETCD_NAME=\"infra1\" ETCD_DATA_DIR=\"/var/lib/etcd/default.etcd\" "
            + "ETCD_LISTEN_PEER_URLS=\"http://10.245.1.102:2380\" "
            + "ETCD_LISTEN_CLIENT_URLS=\"http://localhost:2379,http://10.245.1.102:2379\" "
            + "ETCD_INITIAL_ADVERTISE_PEER_URLS=\"http://10.245.1.102:2380\" "
            + "ETCD_INITIAL_CLUSTER=\"infra0=http://10.245.1.101:2380,infra1=http://10.245.1.102:2380,infra2=http:"
            + "//10.245.1.103:2380\" ETCD_INITIAL_CLUSTER_STATE=\"new\" ETCD_INITIAL_CLUSTER_TOKEN='etcd-cluster' "
            + "ETCD_ADVERTISE_CLIENT_URLS=\"http://10.245.1.102:2379\" ETCD_STRICT_RECONFIG_CHECK=\"true\"",
        3
    )]
    [InlineData(
        "the clustering guide",
        0,
        "--name infra0 --initial-advertise-peer-urls http://10.0.1.10:2380 --listen-peer-urls "
            + "http://10.0.1.10:2380 --listen-client-urls http://10.0.1.10:2379,http://127.0.0.1:2379 "
            + "--advertise-client-urls http://10.0.1.10:2379 --initial-cluster-token etcd-cluster-1 "
            + "--initial-cluster "
            + "infra0=http://10.0.1.10:2380,infra1=http://10.0.1.11:2380,infra2=http://10.0.1.12:2380 "
            + "--initial-cluster-state new",
        3
    )]
    [InlineData(
        "the guide's new member",
        0,
        "ETCD_NAME=infra3 "
            + "ETCD_INITIAL_CLUSTER=infra0=http://10.0.1.10:2380,infra1=http://10.0.1.11:2380,infra2=http://10.0.1."
            + "12:2380,infra3=http://10.0.1.13:2380 ETCD_INITIAL_CLUSTER_STATE=existing -listen-client-urls "
            + "http://10.0.1.13:2379 -advertise-client-urls http://10.0.1.13:2379 -listen-peer-urls "
            + "http://10.0.1.13:2380 -initial-advertise-peer-urls http://10.0.1.13:2380 -data-dir /data",
        4
    )]
    [InlineData(
        "a wildcard for peers beside a named cluster",
        1,
        "-name etcd1 -data-dir /etcd-data -listen-client-urls http://0.0.0.0:2379 -advertise-client-urls "
            + "http://0.0.0.0:2379 -listen-peer-urls http://10.0.1.10:2380 -initial-advertise-peer-urls "
            + "http://0.0.0.0:2380 -initial-cluster "
            + "etcd1=http://10.0.1.10:2380,etcd2=http://10.0.1.11:2380,etcd3=http://10.0.1.12:2380 "
            + "-initial-cluster-state new",
        3
    )]
    [InlineData(
        "the ports of old",
        1,
        "--data-dir=data.etcd --name my-etcd --cors=* --initial-advertise-peer-urls http://0.0.0.0:2380 "
            + "--listen-peer-urls http://0.0.0.0:2380 --advertise-client-urls http://0.0.0.0:4001 "
            + "--listen-client-urls http://0.0.0.0:4001 --initial-cluster-state new",
        1
    )]
    [InlineData(
        "kubeadm's manifest",
        0,
        "--advertise-client-urls=https://10.12.1.32:2379 --cert-file=/pki/server.crt --client-cert-auth=true "
            + "--data-dir=/var/lib/etcd --experimental-initial-corrupt-check=true "
            + "--experimental-watch-progress-notify-interval=5s "
            + "--initial-advertise-peer-urls=https://10.12.1.32:2380 "
            + "--initial-cluster=master-0=https://10.12.1.32:2380 --key-file=/pki/server.key "
            + "--listen-client-urls=https://127.0.0.1:2379,https://10.12.1.32:2379 "
            + "--listen-metrics-urls=http://127.0.0.1:2381 --listen-peer-urls=https://10.12.1.32:2380 "
            + "--metrics=extensive --name=master-0 --peer-cert-file=/pki/peer.crt --peer-client-cert-auth=true "
            + "--peer-key-file=/pki/peer.key --peer-trusted-ca-file=/pki/ca.crt --quota-backend-bytes=2147483648 "
            + "--snapshot-count=10000 --trusted-ca-file=/pki/ca.crt",
        1
    )]
    [InlineData(
        "Kubernetes by hand",
        0,
        "ETCD_UNSUPPORTED_ARCH=arm --name controller0 --cert-file=/etc/etcd/k.pem "
            + "--key-file=/etc/etcd/k-key.pem --peer-cert-file=/etc/etcd/k.pem --peer-key-file=/etc/etcd/k-key.pem "
            + "--trusted-ca-file=/etc/etcd/ca.pem --peer-trusted-ca-file=/etc/etcd/ca.pem --peer-client-cert-auth "
            + "--client-cert-auth --initial-advertise-peer-urls https://10.0.1.94:2380 --listen-peer-urls "
            + "https://10.0.1.94:2380 --listen-client-urls https://10.0.1.94:2379,http://127.0.0.1:2379 "
            + "--advertise-client-urls https://10.0.1.94:2379 --initial-cluster-token etcd-cluster-0 "
            + "--initial-cluster controller0=https://10.0.1.94:2380,controller1=https://10.0.1.95:2380 "
            + "--initial-cluster-state new --data-dir=/var/lib/etcd",
        2
    )]
    public void An_etcd_command_line_starts_a_member(string where, int warnings, string line, int members)
    {
        var words = line.Split(' ');
        var environment = words
            .TakeWhile(word => Regex.IsMatch(word, "^[A-Z_]+="))
            .Select(word => word.Split('=', 2))
            .ToDictionary(parts => parts[0], parts => parts[1]);

        var options = TestOptions.With(environment, words[environment.Count..]);

        Assert.True(warnings == options.Notices.Count, $"{where}:\n{string.Join('\n', options.Notices)}");
        Assert.Equal(members, options.Member.InitialCluster.Count);
        Assert.DoesNotContain(options.Member.AdvertiseClientUrls.Append(options.Member.AdvertisePeerUrl), url =>
            url.Host is "0.0.0.0" or "[::]"
        );
    }
}
