using System.Globalization;

namespace PaxosStore.Testing;

/// <summary>Reads every environment variable of the tests. tests/README.md describes them.</summary>
internal static class TestEnvironment
{
    /// <summary>The variable that names the server to test.</summary>
    public const string ServerVariable = "PAXOSTEST_SERVER";

    /// <summary>Gets a value indicating whether a missing program fails a test instead of skipping it.</summary>
    public static bool RequiresAll => Read("PAXOSSTORE_REQUIRE_ALL") == "1";

    /// <summary>Gets the name of the profile, which sets the size of the tests.</summary>
    public static string ProfileName => ReadChoice("PAXOSTEST_PROFILE", "quick", "ci", "full");

    /// <summary>Gets a value indicating whether the cluster tests run etcd, to check the harness itself.</summary>
    public static bool TargetsEtcd => ReadChoice("PAXOSTEST_TARGET", "paxosstore", "etcd") == "etcd";

    /// <summary>Gets where the members of the multi-node scenarios keep their journals.</summary>
    public static string Journal => ReadChoice("PAXOSTEST_JOURNAL", "files", "sqlite", "postgres", "postgres-each");

    /// <summary>Gets the name that scripts/sandbox.sh has given to the sandbox, or null outside of one.</summary>
    public static string? Sandbox => Read("PAXOSTEST_SANDBOX");

    /// <summary>Gets a value indicating whether tests rewrite the files that they compare their output with.</summary>
    public static bool UpdatesFiles => Read("PAXOSTEST_UPDATE") == "1";

    /// <summary>Gets the first seed of the fuzzers and of the comparisons with Consul and ZooKeeper.</summary>
    public static int? Seed =>
        Read("PAXOSTEST_SEED") is { } text ? int.Parse(text, CultureInfo.InvariantCulture) : null;

    /// <summary>Gets the path of the server to test.</summary>
    public static string? Server => Read(ServerVariable);

    /// <summary>Gets the path of the paxosctl to test.</summary>
    public static string? Ctl => Read("PAXOSTEST_CTL");

    /// <summary>Gets the regular expression that selects the attacks of the pressure test.</summary>
    public static string? Attacks => Read("PAXOSTEST_PRESSURE");

    /// <summary>Gets the directory for screenshots of the dashboard.</summary>
    public static string? Screenshots => Read("PAXOSTEST_SCREENSHOTS");

    private static string? Read(string name) =>
        Environment.GetEnvironmentVariable(name) is { Length: > 0 } value ? value : null;

    private static string ReadChoice(string name, string usual, params string[] others)
    {
        var value = Read(name) ?? usual;
        return value == usual || others.Contains(value)
            ? value
            : throw new InvalidOperationException(
                $"{name} is '{value}'; set it to {usual} or {string.Join(" or ", others)}"
            );
    }
}

/// <summary>The size of a run: <c>quick</c> by default, <c>ci</c> in build.cake, or <c>full</c>.</summary>
internal static class Profile
{
    public static bool IsFull => TestEnvironment.ProfileName == "full";

    /// <summary>Chooses the size of a test of the long suite. The quick profile has the size of CI.</summary>
    public static T Choose<T>(T ci, T full) => Choose(ci, ci, full);

    public static T Choose<T>(T quick, T ci, T full) =>
        TestEnvironment.ProfileName switch
        {
            "quick" => quick,
            "ci" => ci,
            _ => full,
        };

    /// <summary>Returns the number of random cases of a property test, given the number for the long suite.</summary>
    public static int Cases(int count) => Choose(count / 10, count, count * 10);
}
