using System.CommandLine;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Commands;

/// <summary>Shell completion. The scripts call paxosctl itself for candidates, and fall back to file names.</summary>
internal static class CompletionCommands
{
    private static readonly Dictionary<string, string> Scripts = new(StringComparer.Ordinal)
    {
        ["bash"] = """
            _paxosctl() {
              local IFS=$'\n'
              COMPREPLY=($("${COMP_WORDS[0]}" suggest -- "${COMP_LINE:0:COMP_POINT}" 2>/dev/null))
            }
            complete -o default -F _paxosctl paxosctl
            """,
        ["zsh"] = """
            #compdef paxosctl
            _paxosctl() {
              local -a candidates
              candidates=(${(f)"$(${words[1]} suggest -- "${(j: :)words[1,CURRENT]}" 2>/dev/null)"})
              if (( $#candidates )); then compadd -a candidates; else _files; fi
            }
            if [[ $funcstack[1] == _paxosctl ]]; then _paxosctl; else compdef _paxosctl paxosctl; fi
            """,
        ["fish"] = """
            function __paxosctl_complete
              set --local line (commandline --current-process --cut-at-cursor)
              paxosctl suggest -- "$line" 2>/dev/null | string match --regex '.+'
              or __fish_complete_path (commandline --current-token)
            end
            complete --command paxosctl --no-files --arguments '(__paxosctl_complete)'
            """,
    };

    private static readonly Argument<string> Shell = new Argument<string>("SHELL")
    {
        Description = "The shell.",
    }.AcceptOnlyFromAmong([.. Scripts.Keys]);

    private static readonly Argument<string> Line = new("LINE") { Description = "The command line up to the cursor." };

    internal static CtlCommand Create() =>
        CtlCommand.Offline(
            "completion",
            "Print the completion script for a shell.",
            PrintScript,
            [Shell],
            """
            Add one line to the shell's startup file:
              bash:  source <(paxosctl completion bash)
              zsh:   source <(paxosctl completion zsh)
              fish:  paxosctl completion fish | source
            """
        );

    internal static CtlCommand CreateSuggest()
    {
        var command = CtlCommand.Offline("suggest", "Print the completions of a command line.", Suggest, [Line]);
        command.Hidden = true;
        return command;
    }

    private static Task<int> PrintScript(CommandContext context)
    {
        var shell = context.Get(Shell);
        context.Output.Result(Scripts[shell], new JsonObject { ["shell"] = shell, ["script"] = Scripts[shell] });
        return Task.FromResult(Ctl.Success);
    }

    private static Task<int> Suggest(CommandContext context)
    {
        // The first word is the program, under any path.
        var line = "paxosctl " + context.Get(Line).TrimStart().Split(' ', 2).ElementAtOrDefault(1);
        var word = line[(line.LastIndexOf(' ') + 1)..];
        var candidates = CommandTree
            .Parse(line)
            .GetCompletions()
            .Select(item => item.Label)
            .Where(label => label.StartsWith(word, StringComparison.Ordinal))
            .Where(label => word.Length > 0 || !label.StartsWith('-'));
        foreach (var candidate in candidates.Distinct())
        {
            context.Output.Line(candidate);
        }

        return Task.FromResult(Ctl.Success);
    }
}
