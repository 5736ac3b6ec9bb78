using System.Diagnostics;
using System.Text.Json;
using PaxosStore.Testing.History;
using PaxosStore.Testing.Processes;

namespace PaxosStore.Testing.Blackbox.Clients;

/// <summary>
/// Uses etcd's Go client, which knows all members and repeats some failed calls by itself. Its writes have such short
/// deadlines that many end on their way, so the checkers catch an answer that makes the library write twice.
/// </summary>
internal sealed class GoClient(string program, ClusterAccess access, Random random) : IRegisterClient
{
    // A compare-and-set follows only a successful read, so reads get more time.
    private const int ReadTimeoutMs = 500;

    private static readonly int[] WriteTimeoutsMs = [2, 5, 10, 20, 50, 100];
    private static readonly Lazy<Task<string>> Built = new(() =>
        GoPrograms.BuildAsync(
            Path.Combine(AppContext.BaseDirectory, "Blackbox", "Clients", "go-client.go"),
            Path.Combine(AppContext.BaseDirectory, "go-client")
        )
    );

    private readonly Process _process = Process.Start(
        new ProcessStartInfo(program) { RedirectStandardInput = true, RedirectStandardOutput = true }
    )!;

    public ClientKind Kind => ClientKind.Go;

    public string Member => "";

    /// <summary>Builds the program once for all runs of this process, and returns its path.</summary>
    public static Task<string> BuildAsync() => Built.Value;

    public async Task<Reading> GetAsync(string key)
    {
        var reply = await SendAsync(key, value: null, expected: null);
        return new Reading(reply.Value, reply.ModRevision, reply.Revision);
    }

    public async Task<long> PutAsync(string key, string value) =>
        (await SendAsync(key, value, expected: null)).Revision;

    public async Task<long?> CompareAndSetAsync(string key, Reading expected, string value) =>
        await SendAsync(key, value, expected.Version) is { Succeeded: true } reply ? reply.Revision : null;

    public void Dispose()
    {
        _process.Kill();
        _process.Dispose();
    }

    private async Task<Reply> SendAsync(string key, string? value, long? expected)
    {
        var request = new
        {
            endpoints = access.Cluster.Members.Select(member => member.ClientUrl),
            token = access.Credentials.Token,
            timeoutMs = value is null ? ReadTimeoutMs : WriteTimeoutsMs[random.Next(WriteTimeoutsMs.Length)],
            key,
            value,
            expected,
        };
        await _process.StandardInput.WriteLineAsync(JsonSerializer.Serialize(request));
        var line = await _process.StandardOutput.ReadLineAsync()
            ?? throw new InvalidOperationException("the Go client has exited; its standard error has the reason");
        var reply = JsonSerializer.Deserialize<Reply>(line);
        return reply.Error.Length == 0 ? reply : throw new IOException(reply.Error);
    }

    private readonly record struct Reply(string Error, long Revision, bool Succeeded, string? Value, long ModRevision);
}
