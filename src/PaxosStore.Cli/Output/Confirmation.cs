using System.CommandLine;
using PaxosStore.Cli.Parsing;

namespace PaxosStore.Cli.Output;

/// <summary>The question that a command asks after it has shown what it will change.</summary>
internal static class Confirmation
{
    internal static readonly Option<bool> Yes = Symbols.Switch("--yes", "Skip the confirmation prompt.");

    internal static readonly Option<bool> DryRun = Symbols.Switch("--dry-run", "Check and report, but change nothing.");

    /// <exception cref="CtlException">The user declined.</exception>
    /// <exception cref="UsageException">No user can answer.</exception>
    internal static async Task RequireAsync(CommandContext context, string consequence)
    {
        if (context.Get(Yes))
        {
            return;
        }

        context.Output.Warn($"The command acts on {context.Cluster.Describe()}.");
        if (!context.Prompts.CanAsk)
        {
            context.Output.Warn(consequence);
            throw new UsageException($"no changes were made; to continue, add {Yes.Name}");
        }

        var answer = await context.Prompts.AskAsync($"{consequence} Type 'yes' to continue:");
        if (answer.Trim() != "yes")
        {
            throw new CtlException("no changes were made");
        }
    }
}
