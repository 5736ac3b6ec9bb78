using System.Net;
using System.Net.NetworkInformation;

namespace PaxosStore.Server.Tests;

public sealed class AddressTests
{
    private const string Three = "n1=http://127.0.0.1:2380,n2=http://127.0.0.1:22380,n3=http://127.0.0.1:32380";

    [Fact]
    public void The_peer_address_is_taken_from_the_members_entry_in_the_cluster()
    {
        var member = TestOptions.From("--name=n2", "--initial-cluster", Three).Member;

        Assert.Equal(22380, member.AdvertisePeerUrl.Port);
        Assert.Equal(22380, member.ListenPeerUrl.Port);
    }

    [Fact]
    public void The_peer_listen_address_matches_the_advertised_address()
    {
        var member = TestOptions.From("--listen-peer-urls", "http://127.0.0.1:12380").Member;

        Assert.Equal(12380, member.AdvertisePeerUrl.Port);
    }

    [Fact]
    public void A_peer_address_that_is_a_name_needs_an_address_to_listen_on()
    {
        const string peer = "http://db1.example:2380";

        Assert.Contains(
            "--listen-peer-urls http://0.0.0.0:2380",
            TestOptions.GetError("--initial-advertise-peer-urls", peer),
            StringComparison.Ordinal
        );
        var member = TestOptions
            .From("--initial-advertise-peer-urls", peer, "--listen-peer-urls=http://0.0.0.0:2380")
            .Member;
        Assert.Equal("db1.example", member.AdvertisePeerUrl.Host);
    }

    [Fact]
    public void The_client_listen_address_is_advertised()
    {
        var member = TestOptions.From("--listen-client-urls=http://127.0.0.1:12379").Member;

        Assert.Equal(["http://127.0.0.1:12379/"], member.AdvertiseClientUrls.Select(url => url.ToString()));
    }

    [Fact]
    public void A_wildcard_client_address_is_advertised_with_the_peer_host()
    {
        var options = TestOptions.From(
            "--listen-client-urls=http://0.0.0.0:2379",
            "--initial-advertise-peer-urls=http://10.1.2.3:2380"
        );

        Assert.Equal(["http://10.1.2.3:2379/"], options.Member.AdvertiseClientUrls.Select(url => url.ToString()));
        Assert.Contains("--advertise-client-urls", Assert.Single(options.Notices), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("0.0.0.0")]
    [InlineData("[::]")]
    public void A_wildcard_is_advertised_as_a_reachable_address_with_one_warning(string every)
    {
        var options = TestOptions.From(
            $"--listen-client-urls=http://{every}:2379",
            $"--advertise-client-urls=http://{every}:2379/",
            $"--listen-peer-urls=http://{every}:2380",
            $"--initial-advertise-peer-urls=http://{every}:2380",
            $"--initial-cluster=default=http://{every}:2380"
        );

        var client = Assert.Single(options.Member.AdvertiseClientUrls);
        var peer = options.Member.AdvertisePeerUrl;
        Assert.Equal((client.Host, 2379, 2380), (peer.Host, client.Port, peer.Port));
        var own = NetworkInterface
            .GetAllNetworkInterfaces()
            .SelectMany(card => card.GetIPProperties().UnicastAddresses)
            .Select(unicast => unicast.Address)
            .ToArray();
        Assert.Contains(IPAddress.Parse(peer.DnsSafeHost), own);
        Assert.Equal(own.All(IPAddress.IsLoopback), peer.IsLoopback);
        Assert.Equal(peer, Assert.Single(options.Member.InitialCluster).Value);
        Assert.True(options.Member.AdvertisePeerUrlIsDefault);
        Assert.Equal(
            $"clients will use http://{client.Authority} and members will use http://{peer.Authority}, "
                + "because 0.0.0.0 and [::] cannot be advertised; if they can't reach this member there, set "
                + "--advertise-client-urls and --initial-advertise-peer-urls",
            Assert.Single(options.Notices)
        );
    }

    [Fact]
    public void The_address_in_the_initial_cluster_is_advertised_to_members_and_clients()
    {
        var options = TestOptions.From(
            "--name=n1",
            "--initial-cluster=n1=http://db1:2380,n2=http://db2:2380",
            "--listen-peer-urls=http://0.0.0.0:2380",
            "--initial-advertise-peer-urls=http://0.0.0.0:2380",
            "--listen-client-urls=http://0.0.0.0:2379",
            "--advertise-client-urls=http://0.0.0.0:2379"
        );

        Assert.Equal(("db1", false), (options.Member.AdvertisePeerUrl.Host, options.Member.AdvertisePeerUrlIsDefault));
        Assert.Equal("db1", Assert.Single(options.Member.AdvertiseClientUrls).Host);
        Assert.StartsWith(
            "clients will use http://db1:2379, because",
            Assert.Single(options.Notices),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void The_advertised_address_replaces_this_members_wildcard_in_the_initial_cluster()
    {
        var member = TestOptions
            .From(
                "--name=n1",
                "--initial-cluster=n1=http://0.0.0.0:2380,n2=http://10.0.0.2:2380",
                "--initial-advertise-peer-urls=http://10.0.0.1:2380"
            )
            .Member;

        Assert.Equal(["10.0.0.1", "10.0.0.2"], member.InitialCluster.Values.Select(url => url.Host));
        Assert.Equal("10.0.0.1", member.AdvertisePeerUrl.Host);
    }

    [Fact]
    public void A_wildcard_for_another_member_is_rejected() =>
        Assert.Equal(
            "--initial-cluster: 'n2=http://0.0.0.0:2380' is a wildcard address; specify a reachable address for n2",
            TestOptions.GetError("--name=n1", "--initial-cluster=n1=http://10.0.0.1:2380,n2=http://0.0.0.0:2380")
        );

    [Fact]
    public void A_wildcard_prefers_the_listen_address_to_a_detected_address()
    {
        var options = TestOptions.From(
            "--listen-client-urls=http://127.0.0.1:2379,http://10.0.0.1:2379",
            "--advertise-client-urls=http://0.0.0.0:2379",
            "--listen-peer-urls=http://127.0.0.1:2380",
            "--initial-advertise-peer-urls=http://0.0.0.0:2380"
        );

        Assert.Equal("10.0.0.1", Assert.Single(options.Member.AdvertiseClientUrls).Host);
        Assert.Equal("127.0.0.1", options.Member.AdvertisePeerUrl.Host);
        var local = TestOptions
            .From("--initial-advertise-peer-urls=http://10.0.0.1:2380", "--advertise-client-urls=http://0.0.0.0:2379")
            .Member;
        Assert.Equal("127.0.0.1", Assert.Single(local.AdvertiseClientUrls).Host);
    }

    [Fact]
    public void One_of_several_peer_addresses_is_used_and_the_others_are_reported()
    {
        var options = TestOptions.From(
            "--name=n1",
            "--listen-peer-urls=http://127.0.0.1:2380,http://10.0.0.1:2380,http://10.0.0.1:7001",
            "--initial-advertise-peer-urls=http://10.0.0.1:7001,http://10.0.0.1:2380",
            "--initial-cluster=n1=http://10.0.0.1:2380,n1=http://10.0.0.1:7001,n2=http://10.0.0.2:2380",
            "--advertise-client-urls=http://10.0.0.1:2379"
        );

        Assert.Equal(
            ("http://10.0.0.1:2380/", "http://10.0.0.1:2380/"),
            (options.Member.ListenPeerUrl.ToString(), options.Member.AdvertisePeerUrl.ToString())
        );
        Assert.Equal(2, options.Member.InitialCluster.Count);
        Assert.Equal(2, options.Notices.Count);
        Assert.Empty(
            TestOptions
                .From(
                    "--listen-peer-urls=http://127.0.0.1:2380,http://0.0.0.0:2380",
                    "--initial-advertise-peer-urls=http://127.0.0.1:2380"
                )
                .Notices
        );
    }

    [Theory]
    [InlineData("http://127.0.0.1:2379,http://0.0.0.0:2379", "http://0.0.0.0:2379/")]
    [InlineData("http://[::]:2379,http://0.0.0.0:2379,http://[::1]:2379", "http://[::]:2379/")]
    [InlineData("http://localhost:2379,http://127.0.0.1:2379/", "http://localhost:2379/")]
    [InlineData("http://127.0.0.1:2379,http://[::1]:2379", "http://127.0.0.1:2379/", "http://[::1]:2379/")]
    public void An_address_that_another_one_covers_is_not_listened_on_twice(string flag, params string[] listened) =>
        Assert.Equal(
            listened,
            TestOptions
                .From("--listen-client-urls", flag, "--advertise-client-urls=http://10.0.0.1:2379")
                .Member.ListenClientUrls.Select(url => url.ToString())
        );

    [Fact]
    public void Two_names_for_one_address_do_not_conflict()
    {
        var member = TestOptions
            .From(
                "--initial-advertise-peer-urls=http://127.0.0.1:2380",
                "--initial-cluster=default=http://localhost:2380"
            )
            .Member;

        Assert.Equal("localhost", member.AdvertisePeerUrl.Host);
    }

    [Theory]
    [InlineData(
        "--advertise-client-urls=http://localhost:2379",
        "clients will use http://localhost:2379, which is reachable only from this machine"
    )]
    [InlineData("--advertise-client-urls=http://10.0.0.1:2379", null)]
    public void A_loopback_client_address_in_a_multi_machine_cluster_causes_a_warning(string flag, string? warning)
    {
        var notices = TestOptions
            .From(
                flag,
                "--name=n1",
                "--initial-cluster=n1=http://10.0.0.1:2380,n2=http://10.0.0.2:2380,n3=http://10.0.0.3:2380"
            )
            .Notices;

        if (warning is null)
        {
            Assert.Empty(notices);
        }
        else
        {
            Assert.StartsWith(warning, Assert.Single(notices), StringComparison.Ordinal);
        }
    }

    [Fact]
    public void A_loopback_peer_address_in_a_multi_machine_cluster_causes_a_warning() =>
        Assert.Contains(
            "members on other machines can't reach n2 at http://localhost:2380",
            TestOptions
                .From(
                    "--name=n1",
                    "--initial-cluster=n1=http://10.0.0.1:2380,n2=http://localhost:2380",
                    "--advertise-client-urls=http://10.0.0.1:2379"
                )
                .Notices.Single(),
            StringComparison.Ordinal
        );

    [Theory]
    [InlineData]
    [InlineData("--listen-client-http-urls=http://127.0.0.1:5", "127.0.0.1:5")]
    [InlineData("--listen-client-http-urls=http://127.0.0.1:5,http://127.0.0.2:6", "127.0.0.1:5", "127.0.0.2:6")]
    public void Only_the_client_ports_serve_http_unless_others_are_given(params string[] flagAndAddresses) =>
        Assert.Equal(
            flagAndAddresses.Skip(1),
            TestOptions.From([.. flagAndAddresses.Take(1)]).Get(OptionKeys.ListenHttpUrls).Select(url => url.Authority)
        );
}
