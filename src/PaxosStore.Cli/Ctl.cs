using Grpc.Core;
using PaxosStore.Cli.Commands;

namespace PaxosStore.Cli;

/// <summary>Runs <c>paxosctl</c> and maps errors to exit codes.</summary>
public static class Ctl
{
    /// <summary>The command succeeded.</summary>
    public const int Success = 0;

    /// <summary>The command failed; the last line gives the reason.</summary>
    public const int Failure = 1;

    /// <summary>The arguments are invalid.</summary>
    public const int Usage = 2;

    /// <summary>Parses the arguments and runs the command.</summary>
    public static async Task<int> RunAsync(
        IReadOnlyList<string> arguments,
        IReadOnlyDictionary<string, string> environment,
        Terminal terminal,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(arguments);
        ArgumentNullException.ThrowIfNull(environment);
        ArgumentNullException.ThrowIfNull(terminal);
        try
        {
            if (HelpText.ForArguments(arguments) is { } help)
            {
                await terminal.Output.WriteAsync(help);
                return Success;
            }

            var invocation = Invocation.Parse(arguments, environment);
            var session = new Session(invocation, terminal, cancellation);
            if (invocation.Command.Online)
            {
                await Member.SignInAsync(session);
            }

            return await invocation.Command.Run(session);
        }
        catch (UsageException e)
        {
            await terminal.Error.WriteLineAsync($"error: {e.Message}");
            await terminal.Error.WriteLineAsync($"Run 'paxosctl {e.Help}--help' for usage.");
            return Usage;
        }
        catch (Exception e)
            when (cancellation.IsCancellationRequested
                && e is OperationCanceledException or RpcException { StatusCode: StatusCode.Cancelled }
            )
        {
            await terminal.Error.WriteLineAsync("error: interrupted");
            return Failure;
        }
        catch (Exception e) when (GetReason(e) is { } reason)
        {
            await terminal.Error.WriteLineAsync($"error: {reason}");
            return Failure;
        }
    }

    private static string? GetReason(Exception failure) =>
        failure switch
        {
            CtlException or IOException or UnauthorizedAccessException => failure.Message,
            RpcException refused => Hints.Explain(refused),
            _ => null,
        };
}

/// <summary>The command failed. The message gives the reason and the next step.</summary>
internal sealed class CtlException(string message) : Exception(message);

/// <summary>Thrown for an invalid argument. The message names the argument and the expected value.</summary>
/// <param name="message">The error message.</param>
/// <param name="command">The command whose help to suggest, or null.</param>
internal sealed class UsageException(string message, Command? command = null) : Exception(message)
{
    /// <summary>Gets the command name to insert into the <c>--help</c> hint.</summary>
    internal string Help { get; } = command is null ? "" : command.Words + " ";
}
