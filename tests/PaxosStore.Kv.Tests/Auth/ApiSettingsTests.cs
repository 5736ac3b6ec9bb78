using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Consul;
using PaxosStore.Kv.Keys;
using PaxosStore.Kv.Machine;
using PaxosStore.Kv.Primitives;
using PaxosStore.Kv.Users;

namespace PaxosStore.Kv.Tests;

/// <summary>The settings that keep the APIs apart, and the rights of the guests of an open API.</summary>
public class ApiSettingsTests
{
    private readonly StateMachineHarness _machine = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void The_settings_survive_a_snapshot_and_a_restore(bool withAuth)
    {
        Run(new ConsulRootCommand("schlüssel/"));
        if (withAuth)
        {
            EnableAuth();
            Run(new ApiSwitchCommand(ClientApi.ZooKeeper, Close: true));
        }

        var expected = new ApiSettings("schlüssel/", ClosesZooKeeper: withAuth);
        Assert.Equal(expected, Bytes.Restore(Bytes.Snapshot(_machine.View)).View.Auth.Apis);
        Assert.Equal(
            expected,
            BackupTests.Read(BackupTests.Write(_machine.State), new RestoreOptions()).View.Auth.Apis
        );
    }

    [Fact]
    public void No_API_closes_before_the_etcd_API_and_each_closes_again_with_it()
    {
        var close = new ApiSwitchCommand(ClientApi.Consul, Close: true);
        Assert.Equal(KvErrorCode.AuthNotEnabled, Assert.IsType<RefusedResult>(_machine.Run(close)).Code);
        EnableAuth();
        Run(close);

        Run(new AuthSwitchCommand(Enable: false));
        Assert.True(_machine.View.Auth.IsOpen(ClientApi.Consul));
        Run(new AuthSwitchCommand(Enable: true));

        Assert.Equal([ClientApi.ZooKeeper], Enum.GetValues<ClientApi>().Where(_machine.View.Auth.IsOpen));
    }

    [Theory]
    [InlineData(ClientApi.Etcd)]
    [InlineData(ClientApi.Consul)]
    [InlineData(ClientApi.ZooKeeper)]
    public void A_guest_has_only_the_data_of_its_own_API(ClientApi api)
    {
        var guest = Caller.Guest(api);
        Run(new UserAddCommand(guest.User, null), new UserRoleCommand(guest.User, "root", Grant: true));
        EnableAuth();
        var auth = _machine.View.Auth;

        Assert.NotEqual(KvErrorCode.None, auth.CheckAdmin(guest));
        Assert.All(["consul", "consul0", "/registry/secrets"], key => Assert.False(May(AclResource.Key, key)));
        Assert.All(Enum.GetValues<AclResource>(), resource =>
            Assert.Equal(api == ClientApi.Consul && resource != AclResource.Acl, May(resource, "consul/a"))
        );
        Assert.IsType<RefusedResult>(_machine.Run(new CompactCommand(1) { Caller = guest }));
        Assert.IsType<RefusedResult>(_machine.Run(new ConsulRootCommand("/") { Caller = guest }));

        bool May(AclResource resource, string name) =>
            auth.Check(guest, Access.Read, AclRule.KeyOf(resource, name)) == KvErrorCode.None;
    }

    [Fact]
    public void An_API_that_level_1_has_left_open_is_inherited_until_somebody_names_it()
    {
        ClientApi[] both = [ClientApi.Consul, ClientApi.ZooKeeper];
        _machine.Put("consul/key", "1");
        EnableAuth();
        var settings = new PublishedSettings(FeatureLevel.Second, FeatureLevel.Second, 0, default);
        Run(new PublishSettingsCommand(1, settings), new ConfigureCommand([1]));

        Assert.Equal(both, InheritedApis.Find(_machine.View));
        Assert.Equal([ClientApi.Consul], both.Where(api => InheritedApis.WasUsed(_machine.View, api)));

        Run(new ApiSwitchCommand(ClientApi.ZooKeeper, Close: false));
        KvView[] views =
        [
            _machine.View,
            Bytes.Restore(Bytes.Snapshot(_machine.View)).View,
            BackupTests.Read(BackupTests.Write(_machine.State), new RestoreOptions()).View,
        ];
        Assert.All(views, view => Assert.Equal([ClientApi.Consul], InheritedApis.Find(view)));
    }

    private void EnableAuth() =>
        Run(
            new UserAddCommand("root", null),
            new UserRoleCommand("root", "root", Grant: true),
            new AuthSwitchCommand(true)
        );

    private void Run(params KvCommand[] commands) =>
        Assert.All(commands, command =>
            Assert.IsType<DoneResult>(_machine.Run(command with { Caller = Caller.Member }))
        );
}
