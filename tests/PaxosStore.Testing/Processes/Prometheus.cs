using System.Text.Json;

namespace PaxosStore.Testing.Processes;

/// <summary>A real Prometheus that scrapes every second.</summary>
internal sealed class Prometheus : IDisposable
{
    private static readonly HttpClient Http = new();
    private readonly BackgroundProcess _process;
    private readonly string _url;

    private Prometheus(BackgroundProcess process, string url)
    {
        _process = process;
        _url = url;
    }

    /// <summary>Starts Prometheus.</summary>
    /// <param name="directory">The directory for its data and log.</param>
    /// <param name="jobs">The entries of <c>scrape_configs</c>.</param>
    public static async Task<Prometheus> StartAsync(string directory, params object[] jobs)
    {
        // The configuration is YAML, and JSON is YAML.
        var configuration = Path.Combine(directory, "prometheus.yml");
        await File.WriteAllTextAsync(
            configuration,
            JsonSerializer.Serialize(
                new { global = new { scrape_interval = "1s", scrape_timeout = "1s" }, scrape_configs = jobs }
            )
        );
        var address = $"127.0.0.1:{FreePorts.One()}";
        string[] arguments =
        [
            $"--config.file={configuration}",
            $"--storage.tsdb.path={Path.Combine(directory, "prometheus")}",
            $"--web.listen-address={address}",
        ];
        var process = new BackgroundProcess(Path.Combine(directory, "prometheus.log"), ["prometheus", .. arguments]);
        return new Prometheus(process, $"http://{address}");
    }

    /// <summary>Waits until a query has one result with this value.</summary>
    public async Task WaitAsync(string query, string value, TimeSpan limit)
    {
        var answer = "";
        if (!await Poll.TryUntilAsync(HasValueAsync, limit, TimeSpan.FromMilliseconds(100)))
        {
            throw new TimeoutException($"{query} is not {value}: {answer}\n{await QueryAsync("up")}");
        }

        async Task<bool> HasValueAsync()
        {
            answer = await QueryAsync(query);
            return answer.Contains($",\"{value}\"]", StringComparison.Ordinal);
        }
    }

    public void Dispose() => _process.Dispose();

    private async Task<string> QueryAsync(string query)
    {
        try
        {
            return await Http.GetStringAsync(new Uri($"{_url}/api/v1/query?query={Uri.EscapeDataString(query)}"));
        }
        catch (HttpRequestException e)
        {
            return e.Message; // Prometheus is still starting
        }
    }
}
