using PaxosStore.Api.Consul;
using PaxosStore.Api.ZooKeeper;

namespace PaxosStore.Dashboard.Common;

/// <summary>The APIs that a member may serve beside etcd's. A value is null if its API is disabled.</summary>
internal sealed record OptionalApis(ConsulOptions? Consul, ZooKeeperOptions? ZooKeeper, Clients? ZooKeeperClients);
