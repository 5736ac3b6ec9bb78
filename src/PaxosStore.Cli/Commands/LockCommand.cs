using System.CommandLine;
using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text.Json.Nodes;
using PaxosStore.Cli.Parsing;
using PaxosStore.Client;

namespace PaxosStore.Cli.Commands;

/// <summary>Holds a lock, optionally while another program runs.</summary>
internal static class LockCommand
{
    private const int DefaultTimeToLiveSeconds = 15;
    private static readonly TimeSpan InterruptGrace = TimeSpan.FromSeconds(5);

    private static readonly Argument<string> Name = Symbols.Operand("NAME", "The name of the lock.");
    private static readonly Argument<string[]> Program = new("COMMAND")
    {
        Description = "After --, the program to run and its arguments (default: hold the lock until interrupted).",
    };
    private static readonly Option<bool> NoWait = Symbols.Switch("--no-wait", "Fail if the lock is taken.");
    private static readonly Option<long?> TimeToLive = Symbols.Seconds(
        "--ttl",
        $"How long the lock outlives a crashed holder (default {DefaultTimeToLiveSeconds}).",
        min: 2,
        max: 86_400
    );

    internal static CtlCommand Create() =>
        CtlCommand.Online(
            "lock",
            "Run a command while holding a lock.",
            RunAsync,
            [Name, Program, TimeToLive, NoWait],
            "Example: paxosctl lock nightly-report -- ./report.sh\n\n"
                + "The command gets PAXOSCTL_FENCING_TOKEN, which increases with each holder, and PAXOSCTL_LOCK_KEY. "
                + "paxosctl exits with the command's exit code. If the lock is lost, paxosctl kills the command and "
                + "its child processes, and exits with code 1. They also die if paxosctl is killed. After an interrupt, "
                + "the command has "
                + $"{InterruptGrace.TotalSeconds} seconds to end before it is killed."
        );

    private static async Task<int> RunAsync(CommandContext context)
    {
        var start = context.Get(Program) is [var program, .. var arguments] ? Prepare(program, arguments) : null;
        await using var held = await AcquireAsync(context);
        if (start is not null)
        {
            return await RunProgramAsync(context, held, start);
        }

        context.Output.Result(
            $"holding {held.Key} with fencing token {held.FencingToken}",
            new JsonObject { ["key"] = held.Key, ["fencing_token"] = held.FencingToken }
        );
        using var end = CancellationTokenSource.CreateLinkedTokenSource(held.Lost, context.Cancellation);
        await Task.Delay(Timeout.Infinite, end.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return held.IsHeld ? Ctl.Success : throw CreateLostError(context, "");
    }

    /// <summary>The runtime would pass on a variable with U+FFFD in place of its invalid bytes.</summary>
    private static ProcessStartInfo Prepare(string program, string[] arguments)
    {
        var start = new ProcessStartInfo(program, arguments);
        var damage = start
            .Environment.Select(pair => TextFile.FindDamage(pair.Key + pair.Value, $"the variable {pair.Key}"))
            .FirstOrDefault(error => error is not null);
        return damage is null ? start : throw new CtlException(damage);
    }

    private static async Task<StoreLock> AcquireAsync(CommandContext context)
    {
        var name = context.Get(Name);
        var seconds = context.Get(TimeToLive) ?? DefaultTimeToLiveSeconds;
        var options = new LeaseOptions { TimeToLive = TimeSpan.FromSeconds(seconds) };
        if (context.Get(NoWait))
        {
            return await context.Client.TryLockAsync(name, options, context.Cancellation)
                ?? throw new CtlException($"the lock {name} is taken: try again later, or omit --no-wait");
        }

        StoreLock? held = null;
        await context.Prompts.ShowProgressAsync($"waiting for the lock {name}", async _ =>
            held = await context.Client.LockAsync(name, options, context.Cancellation)
        );
        return held!;
    }

    private static async Task<int> RunProgramAsync(CommandContext context, StoreLock held, ProcessStartInfo start)
    {
        start.Environment["PAXOSCTL_FENCING_TOKEN"] = $"{held.FencingToken}";
        start.Environment["PAXOSCTL_LOCK_KEY"] = held.Key;

        // No repeated signal may end paxosctl, because the program would then run without the lock.
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, signal => signal.Cancel = true);
        using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, signal => signal.Cancel = true);
        using var hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, signal => signal.Cancel = true);
        using var kill = CancellationTokenSource.CreateLinkedTokenSource(held.Lost);
        using var grace = context.Cancellation.Register(() => kill.CancelAfter(InterruptGrace));
        await using var watchdog = CommandWatchdog.Start();
        if (watchdog is null)
        {
            context.Output.Warn("warning: without /bin/sh, nothing ends the command if paxosctl is killed");
        }

        using var process = Start(start);
        watchdog?.Watch(process);
        await process.WaitForExitAsync(kill.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        var mustKill = !process.HasExited;
        if (mustKill)
        {
            // The next holder may start at any moment, so the program gets no time to clean up.
            process.Kill(entireProcessTree: true);
            await process.WaitForExitAsync(CancellationToken.None);
        }

        if (!held.IsHeld)
        {
            throw CreateLostError(context, mustKill ? ", so the command was killed" : " before the command ended");
        }

        return mustKill ? throw new CtlException("interrupted; the command was killed") : process.ExitCode;
    }

    private static Process Start(ProcessStartInfo start)
    {
        try
        {
            return Process.Start(start)!;
        }
        catch (Exception e) when (e is Win32Exception or InvalidOperationException)
        {
            var reason = e is Win32Exception native
                ? Marshal.GetPInvokeErrorMessage(native.NativeErrorCode)
                : e.Message;
            throw new CtlException($"can't run '{start.FileName}' ({reason}): for a shell command, use -- sh -c '...'");
        }
    }

    private static CtlException CreateLostError(CommandContext context, string effect) =>
        new(
            $"the lock {context.Get(Name)} was lost{effect}: its key was deleted, or no "
                + "majority renewed it within --ttl"
        );
}
