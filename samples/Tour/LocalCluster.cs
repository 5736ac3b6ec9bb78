using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using PaxosStore.Client;

namespace Tour;

/// <summary>Runs each node as a process, on free ports and in a temporary directory, and collects the logs.</summary>
internal sealed class LocalCluster : IDisposable
{
    private static readonly TimeSpan Patience = TimeSpan.FromMinutes(2);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("paxosstore-tour-");
    private readonly Dictionary<string, (Process Process, Channel<string> Answers)> _running = [];
    private readonly Dictionary<string, (int Akka, int Peer, int Http)> _ports;
    private readonly List<string> _log = [];

    public LocalCluster(params string[] names)
    {
        var free = new Queue<int>(FindFreePorts(3 * names.Length));
        _ports = names.ToDictionary(name => name, _ => (free.Dequeue(), free.Dequeue(), free.Dequeue()));
        Array.ForEach(names, Start);
    }

    public string[] Running => [.. _running.Keys];

    public string UrlOf(string name) => $"http://127.0.0.1:{_ports[name].Http}";

    public string DatabaseOf(string name) => $"Data Source={Path.Combine(_directory.FullName, name)}.db;Pooling=false";

    /// <summary>Sends a command to a node, and returns its answer.</summary>
    public async Task<string> AskAsync(string name, string command)
    {
        var (process, answers) = _running[name];
        try
        {
            await process.StandardInput.WriteLineAsync(command);
            return await answers.Reader.ReadAsync().AsTask().WaitAsync(Patience);
        }
        catch (Exception e) when (e is IOException or ChannelClosedException or TimeoutException)
        {
            throw new IOException($"Node {name} does not answer. The logs:\n{string.Join('\n', TakeLines())}", e);
        }
    }

    /// <summary>Repeats a command until the node gives a wanted answer.</summary>
    public async Task<string> AwaitAnswerAsync(string name, string command, Func<string, bool> isWanted)
    {
        for (var waiting = Stopwatch.StartNew(); waiting.Elapsed < Patience; await Task.Delay(100))
        {
            if (await AskAsync(name, command) is var answer && isWanted(answer))
            {
                return answer;
            }
        }

        throw new TimeoutException($"The answer to '{command}' stays. The logs:\n{string.Join('\n', TakeLines())}");
    }

    /// <summary>Makes a node's member the leader of the store.</summary>
    public async Task MakeLeaderAsync(string name)
    {
        using var own = new PaxosStoreClient(UrlOf(name));
        var status = await own.Maintenance.GetStatusAsync();
        if (status.LeaderId != status.MemberId)
        {
            var leader = (await own.Members.ListAsync()).Single(member => member.Id == status.LeaderId);
            using var client = new PaxosStoreClient(UrlOf(leader.Name));
            await client.Maintenance.MoveLeaderAsync(status.MemberId);
        }
    }

    /// <summary>Returns what the nodes have logged since the last call, in the order of time.</summary>
    public async Task<string[]> TakeLogAsync()
    {
        // An answer is a line of the log, so all earlier lines have arrived with it.
        await Task.WhenAll(Running.Select(name => AskAsync(name, "count")));
        return TakeLines();
    }

    /// <summary>Ends a node as "kill -9" does.</summary>
    public void Crash(string name)
    {
        using var process = _running[name].Process;
        process.Kill();
        process.WaitForExit();
        _running.Remove(name);
    }

    public void Dispose()
    {
        Array.ForEach(Running, Crash);
        _directory.Delete(recursive: true);
    }

    private static int[] FindFreePorts(int count)
    {
        var listeners = Enumerable.Range(0, count).Select(_ => new TcpListener(IPAddress.Loopback, 0)).ToList();
        listeners.ForEach(listener => listener.Start());
        int[] ports = [.. listeners.Select(listener => ((IPEndPoint)listener.LocalEndpoint).Port)];
        listeners.ForEach(listener => listener.Dispose());
        return ports;
    }

    private void Start(string name)
    {
        var program = Environment.ProcessPath!;
        string[] arguments =
        [
            .. Path.GetFileNameWithoutExtension(program) == "dotnet" ? new[] { typeof(Node).Assembly.Location } : [],
            $"--Port={_ports[name].Akka}",
            $"--PaxosStore:Name={name}",
            $"--PaxosStore:DataDirectory={Path.Combine(_directory.FullName, name)}",
            $"--PaxosStore:ListenClientUrl={UrlOf(name)}",
            "--PaxosStore:Settings:storage-provider=SQLite.MS",
            $"--PaxosStore:Settings:storage-connection={DatabaseOf(name)}",
            .. _ports.Select(node => $"--PaxosStore:Members:{node.Key}=http://127.0.0.1:{node.Value.Peer}"),
        ];
        var start = new ProcessStartInfo(program, arguments)
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        };
        var process = Process.Start(start)!;
        var answers = Channel.CreateBounded<string>(1);
        process.OutputDataReceived += (_, output) => OnLine(output.Data, answers.Writer);
        process.BeginOutputReadLine();
        _running[name] = (process, answers);
    }

    private void OnLine(string? line, ChannelWriter<string> answers)
    {
        if (line is null)
        {
            answers.Complete();
        }
        else if (line.Split("] answer: ") is [_, var answer])
        {
            answers.TryWrite(answer);
        }
        else
        {
            lock (_log)
            {
                _log.Add(line);
            }
        }
    }

    private string[] TakeLines()
    {
        lock (_log)
        {
            // Each line begins with its time.
            string[] lines = [.. _log.Order(StringComparer.Ordinal)];
            _log.Clear();
            return lines;
        }
    }
}
