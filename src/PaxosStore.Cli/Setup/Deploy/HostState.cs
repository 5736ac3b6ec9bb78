using System.Collections.Immutable;
using System.Text;

namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>What a data directory holds.</summary>
internal enum DataState
{
    /// <summary>No member.</summary>
    Empty,

    /// <summary>The request to bootstrap or to restore a cluster at the next start.</summary>
    Prepared,

    /// <summary>A member of a cluster.</summary>
    Present,

    /// <summary>A member of a cluster that has been replaced.</summary>
    Fenced,
}

/// <summary>What a host has now.</summary>
internal sealed record HostState
{
    internal DataState Data { get; init; }

    /// <summary>Gets whether the data is already in the wanted data-dir, although the host names another.</summary>
    internal bool HasMovedData { get; init; }

    internal bool IsRunning { get; init; }

    /// <summary>Gets whether the service runs on older files than the host has, or is not enabled.</summary>
    internal bool AwaitsRestart { get; init; }

    /// <summary>Gets the ID of the last deploy that has changed the host, or null.</summary>
    internal string? LastDeploy { get; init; }

    /// <summary>Gets the installed release, or null.</summary>
    internal Release? Release { get; init; }

    /// <summary>Gets the text of paxosstore.conf, which is empty if there is none.</summary>
    internal string Options { get; init; } = "";

    /// <summary>Gets the text of tls/ca.crt, which is empty if there is none.</summary>
    internal string Authorities { get; init; } = "";

    /// <summary>Gets the SHA-256 of each wanted file that exists.</summary>
    internal ImmutableDictionary<string, string> Digests { get; init; } = ImmutableDictionary<string, string>.Empty;

    /// <summary>Gets the files whose content no deploy has written.</summary>
    internal ImmutableHashSet<string> Edited { get; init; } = [];

    /// <summary>Reads the output of the action <c>inspect</c> of host.sh.</summary>
    internal static HostState Parse(string output) =>
        output.Split('\n', StringSplitOptions.RemoveEmptyEntries).Aggregate(new HostState(), Add);

    private static string Decode(string base64) => Encoding.UTF8.GetString(Convert.FromBase64String(base64));

    private static HostState Add(HostState state, string line) =>
        line.Split(' ', 3) switch
        {
            ["data", var data] => state with { Data = Enum.Parse<DataState>(data, ignoreCase: true) },
            ["moved"] => state with { HasMovedData = true },
            ["running"] => state with { IsRunning = true },
            ["restart"] => state with { AwaitsRestart = true },
            ["deploy", var id] => state with { LastDeploy = id },
            ["release", var digest, var name] => state with { Release = new Release(name, digest) },
            ["options", var text] => state with { Options = Decode(text) },
            ["authorities", var text] => state with { Authorities = Decode(text) },
            ["file", var name, var digest] => state with { Digests = state.Digests.Add(name, digest) },
            ["edited", var name] => state with { Edited = state.Edited.Add(name) },
            _ => throw new CtlException($"a host has answered '{line}': make sure that its shell prints nothing"),
        };
}
