using System.Net;
using PaxosStore.Api;
using PaxosStore.Api.ZooKeeper;
using PaxosStore.Dashboard.Access;
using PaxosStore.Kv.Znodes;

namespace PaxosStore.Dashboard.Tests;

public class ZnodeIdentityTests
{
    [Theory]
    [InlineData("kafka", "secret", true)]
    [InlineData("kafka", "wrong", false)]
    [InlineData("other", "secret", false)]
    public void A_member_that_requires_sasl_shows_open_znodes_only_to_sasl_users(
        string user,
        string password,
        bool expected
    )
    {
        var users = new Dictionary<string, string> { ["kafka"] = "secret" };
        var options = new ZooKeeperOptions { RequireSasl = true, SaslUsers = users };
        var identity = new ZnodeIdentity(IPAddress.Loopback, certificate: null, options, usesToken: false);

        identity.Add(new Login(user, password));

        Assert.Equal(expected, identity.Allows("/", new Znode(null, PackedAcl.Of(ZnodeAcl.Open)), ZnodeRights.Read));
    }
}
