namespace PaxosStore.Server.Options;

/// <summary>Applies etcd's defaults when the server is started under the name <c>etcd</c>.</summary>
internal static class EtcdLauncher
{
    internal const string Variable = "PAXOSSTORE_LAUNCHED_AS";

    /// <summary>Sets <see cref="Variable"/> if the executable is a copy or a link with the name etcd.</summary>
    internal static void Detect(Dictionary<string, string> environment)
    {
        // The runtime follows links, so only the kernel knows the name under which a link was started.
        const string CommandLine = "/proc/self/cmdline";
        var path = File.Exists(CommandLine) ? File.ReadAllText(CommandLine).Split('\0')[0] : Environment.ProcessPath;
        if (Path.GetFileNameWithoutExtension(path) == "etcd")
        {
            environment[Variable] = "etcd";
        }
    }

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
