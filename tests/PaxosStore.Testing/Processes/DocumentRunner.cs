using System.Text.RegularExpressions;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// Runs the procedures of a documentation page verbatim. Local ports and directories replace the page's addresses and
/// paths, and <c>systemctl</c> and <c>paxosctl</c> are shell functions.
/// </summary>
internal sealed partial class DocumentRunner : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60);
    private readonly string _root;
    private readonly Dictionary<string, string> _blocks;
    private readonly Dictionary<string, int> _ports = [];
    private readonly Dictionary<string, NodeClient> _clients = [];
    private bool _keepFiles;

    private DocumentRunner(string document)
    {
        _root = Directory.CreateTempSubdirectory($"{Target.UnderTest.Name}-operations-").FullName;
        foreach (var directory in (string[])["etc", "lib", "backups"])
        {
            Directory.CreateDirectory(Path.Combine(_root, directory));
        }

        _blocks = BlockRegex().Matches(document).ToDictionary(m => m.Groups[1].Value, m => m.Groups[2].Value);
    }

    /// <summary>Reads a page in docs.</summary>
    public static DocumentRunner Open(string page)
    {
        if (Target.UnderTest.IsEtcd)
        {
            Programs.Require("etcdctl");
        }

        Target.UnderTest.RequirePresent();
        return new DocumentRunner(File.ReadAllText(Path.Combine(Repository.Root, "docs", page)));
    }

    /// <summary>Gets the names of all procedures.</summary>
    public IEnumerable<string> Procedures =>
        _blocks
            .Keys.Where(k => k.StartsWith("procedure: ", StringComparison.Ordinal))
            .Select(k => k["procedure: ".Length..]);

    /// <summary>Writes configuration files for n1 to n3, based on the page's example for n1.</summary>
    public void Configure()
    {
        for (var i = 1; i <= 3; i++)
        {
            File.WriteAllText(
                Path.Combine(_root, "etc", $"n{i}.conf"),
                Translate(As(_blocks["file: /etc/paxosstore/n1.conf"], "n1", $"n{i}", "10.0.0.1:", $"10.0.0.{i}:"))
            );
        }
    }

    /// <summary>Executes a procedure; every command in it must succeed.</summary>
    public Task RunAsync(string procedure) => ShellAsync(_blocks["procedure: " + procedure]);

    /// <summary>Runs a procedure with a different member name and address.</summary>
    public Task RunAsync(string procedure, string name, string asName, string machine, string asMachine) =>
        ShellAsync(As(_blocks["procedure: " + procedure], name, asName, machine + ":", asMachine + ":"));

    /// <summary>Executes commands that are not on the page, in the same environment.</summary>
    public async Task ShellAsync(string commands)
    {
        var prelude = Path.Combine(AppContext.BaseDirectory, "Processes", "documented-world.sh");
        var script = $". '{prelude}'\n{_blocks["procedure: environment"]}\nset -eu -o pipefail\n{commands}\n";
        var environment = new Dictionary<string, string>
        {
            ["WORLD"] = _root,
            ["TARGET"] = Target.UnderTest.Name,
            ["SERVER"] = string.Join(' ', Target.UnderTest.Command),
            ["PAXOSCTL"] = string.Join(' ', Programs.GetCommand(Target.ControlProgram())),
        };
        var result = await Programs.RunAsync(
            "bash",
            ["-c", Translate(script)],
            environment: environment,
            timeout: Timeout
        );
        Assert.True(result.ExitCode == 0, $"{commands}\n{result}");
    }

    /// <summary>Returns a connection to the node on a machine of the page, named by its address.</summary>
    public NodeClient Client(string machine)
    {
        var address = Translate($"{machine}:2379");
        if (!_clients.TryGetValue(address, out var client))
        {
            _clients[address] = client = new NodeClient(machine, "http://" + address);
        }

        return client;
    }

    /// <summary>Kills a node (kill -9) and deletes its data, as when its machine is lost.</summary>
    public void DestroyNode(string name)
    {
        if (FindRunningProcess(name) is { } pid)
        {
            Signals.Send(pid, Signals.Kill);
        }

        Directory.Delete(Path.Combine(_root, "lib", name), recursive: true);
    }

    /// <summary>Runs a scenario. If it fails, keeps the logs and data and reports their directory.</summary>
    public async Task RunAsync(Func<Task> scenario)
    {
        try
        {
            await scenario();
        }
        catch (Exception e)
        {
            _keepFiles = true;
            var tails = Directory
                .GetFiles(_root, "*.log")
                .Select(f => $"--- {f}\n{string.Join('\n', File.ReadLines(f).TakeLast(20))}");
            throw new ScenarioFailedException(
                $"{e.Message}\nlogs and data are kept in {_root}\n{string.Join('\n', tails)}",
                e
            );
        }
    }

    public ValueTask DisposeAsync()
    {
        foreach (var client in _clients.Values)
        {
            client.Dispose();
        }

        foreach (var file in Directory.GetFiles(_root, "*.pid"))
        {
            if (FindRunningProcess(Path.GetFileNameWithoutExtension(file)) is { } pid)
            {
                Signals.Send(pid, Signals.Kill);
            }
        }

        if (!_keepFiles)
        {
            Directory.Delete(_root, recursive: true);
        }

        return ValueTask.CompletedTask;
    }

    /// <summary>
    /// Returns the process ID of a running service, or null. Checks the command line to detect a reused ID.
    /// </summary>
    private int? FindRunningProcess(string name)
    {
        var file = Path.Combine(_root, name + ".pid");
        if (
            !File.Exists(file)
            || !int.TryParse(File.ReadAllText(file), out var pid)
            || !File.Exists($"/proc/{pid}/cmdline")
        )
        {
            return null;
        }

        return File.ReadAllText($"/proc/{pid}/cmdline").Contains(_root, StringComparison.Ordinal) ? pid : null;
    }

    /// <summary>Replaces name and address, except in the list of all members.</summary>
    private static string As(string text, string name, string asName, string machine, string asMachine) =>
        string.Join(
            '\n',
            text.Split('\n')
                .Select(l =>
                    l.Contains("initial-cluster =", StringComparison.Ordinal)
                        ? l
                        : l.Replace(name, asName).Replace(machine, asMachine)
                )
        );

    private string Translate(string text)
    {
        text = text.Replace("/etc/paxosstore", Path.Combine(_root, "etc"))
            .Replace("/var/lib/paxosstore", Path.Combine(_root, "lib"))
            .Replace("/var/backups/paxosstore", Path.Combine(_root, "backups"));
        return AddressRegex()
            .Replace(text, m =>
            {
                if (!_ports.TryGetValue(m.Value, out var port))
                {
                    _ports[m.Value] = port = FreePorts.One();
                }

                return $"127.0.0.1:{port}";
            });
    }

    [GeneratedRegex(@"<!-- ((?:procedure|file): \S+) -->\n```\w+\n(.*?)\n```", RegexOptions.Singleline)]
    private static partial Regex BlockRegex();

    [GeneratedRegex(@"10\.0\.0\.\d+:\d+")]
    private static partial Regex AddressRegex();
}
