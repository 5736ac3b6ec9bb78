namespace PaxosStore.Server.Options;

/// <summary>Applies etcd's defaults when the server is started through the <c>etcd</c> launcher.</summary>
internal static class EtcdLauncher
{
    internal const string Variable = "PAXOSSTORE_LAUNCHED_AS";

    internal static bool IsOn(IReadOnlyDictionary<string, string> environment) =>
        environment.TryGetValue(Variable, out var name) && name == "etcd";

    /// <summary>Sets etcd's defaults, where they differ, for options that are not given.</summary>
    internal static void Complete(OptionValues values)
    {
        Default(values, OptionKeys.DataDir, values.Get(OptionKeys.Name) + ".etcd");
        Default(values, OptionKeys.ClusterToken, "etcd-cluster");
        Default(values, OptionKeys.ElectionTimeout, TimeSpan.FromSeconds(1));
    }

    private static void Default<T>(OptionValues values, OptionKey<T> option, T value)
        where T : notnull
    {
        if (!values.Has(option))
        {
            values.Set(option, value);
        }
    }
}
