using PaxosStore.Kv.Auth;
using PaxosStore.Kv.Primitives;

namespace PaxosStore.Kv.Machine;

/// <summary>
/// Finds the APIs that are open beside users although nobody has opened them by name. A store or a backup of level 1
/// can have such APIs, and clients may rely on them.
/// </summary>
public static class InheritedApis
{
    /// <summary>Returns those APIs.</summary>
    public static IEnumerable<ClientApi> Find(KvView view) =>
        view.Auth.Enabled
            ? Enum.GetValues<ClientApi>().Where(api => view.Auth.IsOpen(api) && !view.Auth.Apis.WasOpenedByName(api))
            : [];

    /// <summary>Returns whether anybody has written to the data of Consul's or ZooKeeper's API.</summary>
    public static bool WasUsed(KvView view, ClientApi api) =>
        GetRanges(view, api).Any(range => view.LastChange(range) != 0);

    private static KeyRange[] GetRanges(KvView view, ClientApi api) =>
        api == ClientApi.Consul
            ?
            [
                KeyRange.Prefix(view.Auth.Apis.UnderRoot([])),
                KeyRange.Prefix(default) with
                {
                    Space = KeySpace.Catalog,
                },
            ]
            : [KeyRange.Prefix(default) with { Space = KeySpace.Znodes }];
}
