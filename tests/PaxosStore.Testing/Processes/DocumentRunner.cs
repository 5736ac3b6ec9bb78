using System.Diagnostics;
using System.Text.RegularExpressions;

namespace PaxosStore.Testing.Processes;

/// <summary>
/// Runs the procedures of documentation pages verbatim, on the machines of tests/System/machines.sh. The operator's own
/// machine has a directory that holds only a release archive at first.
/// </summary>
internal sealed partial class DocumentRunner : IAsyncDisposable
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(120);
    private static readonly string Library = Path.Combine(Repository.Root, "tests", "System", "machines.sh");

    private readonly string _root = Directory.CreateTempSubdirectory("paxosstore-documents-").FullName;
    private readonly Dictionary<string, string> _procedures;
    private readonly HashSet<string> _unused;

    // Holds the namespaces until its input ends.
    private readonly Process _world;

    private DocumentRunner(string[] pages)
    {
        _procedures = pages
            .SelectMany(page => BlockRegex().Matches(File.ReadAllText(Path.Combine(Repository.Root, "docs", page))))
            .ToDictionary(block => block.Groups[1].Value, block => block.Groups[2].Value);
        _unused = [.. _procedures.Keys];
        var script = $". '{Library}'; mount -t tmpfs tmpfs /run; create_network; echo ready; cat; destroy_all";
        string[] namespaces = ["--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc"];
        _world = Process.Start(
            new ProcessStartInfo("unshare", [.. namespaces, "bash", "-euc", script])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
    }

    /// <summary>
    /// Runs a scenario with the procedures of pages in docs. If it fails, the exception has the members' logs.
    /// </summary>
    /// <returns>The procedures that have not run.</returns>
    public static async Task<IReadOnlyCollection<string>> RunAsync(string[] pages, Func<DocumentRunner, Task> scenario)
    {
        Programs.RequireSandbox();
        foreach (var program in (string[])["systemctl", "unshare", "ip", "pgrep", "ssh", "/usr/sbin/sshd"])
        {
            Programs.Require(program);
        }

        await using var runner = new DocumentRunner(pages);
        if (await runner._world.StandardOutput.ReadLineAsync().WaitAsync(Timeout) != "ready")
        {
            Assert.Fail($"can't create the network: {await runner._world.StandardError.ReadToEndAsync()}");
        }

        await runner.PackAsync();
        try
        {
            await scenario(runner);
        }
        catch (Exception e)
        {
            var logs = await runner.ExecuteAsync("print_journals --lines 30", host: null);
            throw new ScenarioFailedException($"{e.Message}\n{logs.Output}{logs.Error}", e);
        }

        Programs.ThrowIfCodeIsMissing((await runner.ShellAsync("print_journals")).Split('\n'));
        return runner._unused;
    }

    /// <summary>Returns the commands of a procedure.</summary>
    public string TextOf(string procedure) => _procedures[procedure];

    /// <summary>Runs a procedure as <see cref="ShellAsync"/> does, after the commands of a prelude.</summary>
    public Task<string> FollowAsync(string procedure, string? host = null, string prelude = "")
    {
        _unused.Remove(procedure);
        return ShellAsync($"{prelude}\n{_procedures[procedure]}", host);
    }

    /// <summary>Runs commands, all of which must succeed, and returns their output.</summary>
    /// <param name="commands">The commands.</param>
    /// <param name="host">The address of a machine; null for the operator's own.</param>
    public async Task<string> ShellAsync(string commands, string? host = null)
    {
        var result = await ExecuteAsync(commands, host);
        Assert.True(result.ExitCode == 0, $"on {host ?? "the operator's machine"}:\n{commands}\n{result}");
        return result.Output.Trim();
    }

    /// <summary>Runs a command on the operator's machine, which must fail with a message.</summary>
    public async Task AssertFailsAsync(string command, string message) =>
        Assert.Contains(message, await ShellAsync($"! {command} 2>&1"), StringComparison.Ordinal);

    public async ValueTask DisposeAsync()
    {
        using var world = _world;
        world.StandardInput.Close();
        try
        {
            await world.WaitForExitAsync().WaitAsync(Timeout);
        }
        finally
        {
            world.Kill();
            Directory.Delete(_root, recursive: true);
        }
    }

    private Task<ProgramResult> ExecuteAsync(string commands, string? host)
    {
        // The operator's shell keeps its variables from one procedure to the next. Shells run concurrently, so only one
        // that has changed a variable writes the file, and it replaces the file atomically.
        var script = host is null
            ? $$"""
                saved_variables='{{_root}}/variables'
                . "$saved_variables"
                list_variables() { export -p | grep -E ' (PATH|(PAXOSCTL|AWS)_[A-Z_]+|[A-Z]+_TOKEN)='; }
                first_variables=$(list_variables)
                save_variables() {
                  [ "$(list_variables)" != "$first_variables" ] || return 0
                  list_variables >"$saved_variables.$$"
                  mv "$saved_variables.$$" "$saved_variables"
                }
                trap save_variables EXIT
                {{commands}}
                """
            : """on "$1" bash -euo pipefail -c "$2" """;
        string[] enter = [$"--target={_world.Id}", "--net", "--mount", $"--pid=/proc/{_world.Id}/ns/pid_for_children"];
        var prelude = $". '{Library}'; cd '{_root}/operator'";
        return Programs.RunAsync(
            "nsenter",
            [.. enter, "bash", "-euo", "pipefail", "-c", $"{prelude}\n{script}", "bash", host ?? "", commands],
            timeout: Timeout
        );
    }

    /// <summary>Packs the programs under test as a release does. A managed program brings its directory.</summary>
    private async Task PackAsync()
    {
        const string Script = """
            cd "$1"
            mkdir operator release
            touch variables

            add() {
              if [[ $2 == *.dll ]]; then
                ln -s "$(dirname "$2")" "release/$1.managed"
                printf '#!/bin/sh\nexec %s "$(readlink -f "$0").managed/%s" "$@"\n' \
                  "$(readlink -f "$(command -v dotnet)")" "$(basename "$2")" >"release/$1"
                chmod 755 "release/$1"
              else
                ln -s "$2" "release/$1"
              fi
            }
            add paxosstore "$2"
            add paxosctl "$3"
            tar -c --dereference --exclude=runtimes --mode=a+rX release | gzip -1 >operator/paxosstore-test.tar.gz
            """;
        string[] programs = [Path.GetFullPath(Target.PaxosStore.Executable), Path.GetFullPath(Target.ControlProgram())];
        var result = await Programs.RunAsync(
            "bash",
            ["-euo", "pipefail", "-c", Script, "bash", _root, .. programs],
            timeout: Timeout
        );
        Assert.True(result.ExitCode == 0, result.ToString());
    }

    [GeneratedRegex(@"<!-- procedure: (\S+) -->\n```sh\n(.*?)\n```", RegexOptions.Singleline)]
    private static partial Regex BlockRegex();
}
