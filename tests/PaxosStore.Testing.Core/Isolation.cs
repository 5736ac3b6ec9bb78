using System.Runtime.InteropServices;
using System.Text.RegularExpressions;

namespace PaxosStore.Testing;

/// <summary>
/// Keeps the libraries in a test process, and the programs that it starts, away from the network and from the user's
/// own clusters. It needs no root, so it also holds for a plain <c>dotnet test</c>.
/// </summary>
internal static partial class Isolation
{
    /// <summary>Changes the environment of this process. Call it before any library reads that.</summary>
    public static void Apply()
    {
        foreach (var name in Environment.GetEnvironmentVariables().Keys.Cast<string>().Where(IsForeign))
        {
            Environment.SetEnvironmentVariable(name, null);
        }

        // Without keys in the environment, the AWS SDK reads the user's profile, and then asks the cloud's metadata
        // service for the role of the host.
        var missing = Path.Combine(AppContext.BaseDirectory, "no-such-file");
        Environment.SetEnvironmentVariable("AWS_CONFIG_FILE", missing);
        Environment.SetEnvironmentVariable("AWS_SHARED_CREDENTIALS_FILE", missing);
        Environment.SetEnvironmentVariable("AWS_EC2_METADATA_DISABLED", "true");

        // Some tests start the .NET SDK, which would send telemetry and look for updates and advisories.
        Environment.SetEnvironmentVariable("DOTNET_CLI_TELEMETRY_OPTOUT", "1");
        Environment.SetEnvironmentVariable("DOTNET_CLI_WORKLOAD_UPDATE_NOTIFY_DISABLE", "true");
        Environment.SetEnvironmentVariable("NuGetAudit", "false");

        // On a host with an installation, paxosctl would otherwise use the cluster in /etc/paxosstore.
        Environment.SetEnvironmentVariable("PAXOSCTL_CONFIG_FILE", "");
        Environment.SetEnvironmentVariable("PAXOSSTORE_CONFIG_FILE", "");

        // Some tests need a name that does not resolve. With no attempts, glibc asks no name server. It reads the C
        // environment, of which .NET changes only its own copy.
        const string Resolver = "RES_OPTIONS";
        const string NoAttempts = "attempts:0";
        Environment.SetEnvironmentVariable(Resolver, NoAttempts);
        if (OperatingSystem.IsLinux() && SetNativeVariable(Resolver, NoAttempts, overwrite: 1) != 0)
        {
            throw new InvalidOperationException($"can't set {Resolver}");
        }
    }

    /// <summary>Returns whether a variable may lead to a proxy, a collector, a bucket or a real cluster.</summary>
    public static bool IsForeign(string name) => name != "PAXOSSTORE_REQUIRE_ALL" && ForeignRegex().IsMatch(name);

    [GeneratedRegex(
        "^((HTTPS?|ALL|GRPC)_PROXY$|(AWS|OTEL|ETCD|ETCDCTL|CONSUL|PATRONI|PAXOSCTL|PAXOSSTORE)_|PG[A-Z]+$)",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex ForeignRegex();

    [LibraryImport("libc", EntryPoint = "setenv", StringMarshalling = StringMarshalling.Utf8)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int SetNativeVariable(string name, string value, int overwrite);
}
