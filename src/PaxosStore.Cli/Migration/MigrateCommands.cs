using System.CommandLine;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Migration;

/// <summary>The commands that migrate the data of another store into a running cluster.</summary>
internal static class MigrateCommands
{
    internal static Command Create() =>
        CtlCommand.Group(
            "migrate",
            "Migrate etcd, Consul or ZooKeeper into this cluster, or back to etcd (preview).",
            EtcdMigration.Create(),
            ConsulMigration.Create(),
            ZooKeeperMigration.Create(),
            EtcdRecovery.CreateThaw(),
            EtcdRecovery.CreateSwitch(),
            BackCommand.Create()
        );
}
