using System.Diagnostics;
using System.Net.Http.Json;
using System.Text.Json;

namespace PaxosStore.Tools.Benchmarks;

/// <summary>A build of PaxosStore that serves the API <paramref name="api"/>: etcd, consul or zookeeper.</summary>
internal sealed class PaxosStoreSystem(string name, string assembly, string api)
    : StoreSystem(name, ReadCommit(assembly))
{
    private static readonly HttpClient Http = new(new SocketsHttpHandler { UseProxy = false });

    public override string[] Prepare(NodePlan node, IReadOnlyList<NodePlan> members)
    {
        string[] apiFlags = api switch
        {
            "consul" => [$"--consul-listen-urls=http://127.0.0.1:{node.ClientPort}", "--consul-dns-port=0"],
            "zookeeper" => [$"--zookeeper-listen-urls=tcp://127.0.0.1:{node.ClientPort}"],
            _ => [],
        };
        return ["dotnet", assembly, .. EtcdFlags(node, members, EtcdPort(node)), .. apiFlags];
    }

    public override async Task<double> ReadAllocatedBytesAsync(NodePlan node)
    {
        var variables = await Http.GetFromJsonAsync<JsonElement>($"http://127.0.0.1:{EtcdPort(node)}/debug/vars");
        return variables.GetProperty("memstats").GetProperty("TotalAlloc").GetDouble();
    }

    private int EtcdPort(NodePlan node) => api == "etcd" ? node.ClientPort : node.ExtraPort;

    private static string ReadCommit(string assembly)
    {
        if (!File.Exists(assembly))
        {
            throw new FileNotFoundException($"there is no server at {assembly}; scripts/publish.sh builds one");
        }

        // The SDK appends the commit to the version: 0.1.0+ecb6d0c8...
        var version = FileVersionInfo.GetVersionInfo(Path.GetFullPath(assembly)).ProductVersion;
        return version?.Split('+') is [_, { Length: >= 8 } commit]
            ? $"(commit {commit[..8]})"
            : version ?? throw new FormatException($"{assembly} is not a PaxosStore.Server.dll");
    }
}
