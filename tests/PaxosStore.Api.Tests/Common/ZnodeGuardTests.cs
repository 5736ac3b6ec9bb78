using System.Net;
using Microsoft.Extensions.Options;
using PaxosStore.Kv.Primitives;
using PaxosStore.Testing;

namespace PaxosStore.Api.Tests.Common;

/// <summary>Who may get past the ACLs of znodes in a store without users.</summary>
public class ZnodeGuardTests
{
    [Theory]
    [InlineData("192.0.2.1", null, false, false)]
    [InlineData("192.0.2.1", "app", false, false)]
    [InlineData("192.0.2.1", "root", true, true)]
    [InlineData("127.0.0.1", null, true, false)]
    [InlineData("::ffff:127.0.0.1", null, true, false)]
    public async Task The_first_user_needs_the_host_and_a_backup_needs_the_certificate_of_root(
        string address,
        string? certified,
        bool mayAddUser,
        bool maySave
    )
    {
        var store = new InMemoryKvStore();
        await using var host = await ZooKeeperHost.StartAsync(store);
        using var client = await ZkClient.ConnectAsync(host.Port);
        await client.DoAsync(ZkRequest.Create("/open"));
        Assert.True(Passes(AclBypass.Direct, needsSasl: false));
        Assert.Equal(maySave, Passes(AclBypass.Direct, needsSasl: true));

        await client.DoAsync(ZkRequest.SetAcl("/", [ZkAcl.World(ZkAcl.Read)]));

        Assert.Equal(mayAddUser, Passes(AclBypass.Indirect, needsSasl: false));
        Assert.Equal(maySave, Passes(AclBypass.Direct, needsSasl: false));

        bool Passes(AclBypass bypass, bool needsSasl)
        {
            var guard = new ZnodeGuard(Options.Create(new CommonOptions { ZnodesNeedSasl = needsSasl }));
            var (credentials, remote) = (new Credentials(CertifiedUser: certified), IPAddress.Parse(address));
            var error = Record.Exception(() =>
                guard.Demand(store.View, bypass, credentials, new IPEndPoint(remote, 1))
            );
            Assert.True(error is null or KvException { Code: KvErrorCode.ZnodesProtected }, $"{error}");
            return error is null;
        }
    }
}
