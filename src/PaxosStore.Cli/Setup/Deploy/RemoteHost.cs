using System.ComponentModel;
using System.Diagnostics;
using System.Text;
using PaxosStore.Cli.Output;

namespace PaxosStore.Cli.Setup.Deploy;

/// <summary>Runs the actions of host.sh over the system's ssh. A failure is a <see cref="CtlException"/>.</summary>
/// <param name="user">The user of ssh. Any other than root needs sudo without a password.</param>
/// <param name="address">The host.</param>
/// <param name="service">The name of the systemd service.</param>
/// <param name="cancellation">Ends ssh. An action that has all its input goes on.</param>
internal sealed class RemoteHost(string user, string address, string service, CancellationToken cancellation)
{
    private const int SshFailure = 255;
    private const string MayVote = "paxosctl: may vote";
    private const string Idle = "paxosctl: idle";

    private static readonly string Script = Installation.ReadResource("host.sh");

    /// <summary>Gets the deploy that the host records with a change. It is empty for the tls commands.</summary>
    internal string DeployId { get; init; } = "";

    internal async Task<HostState> InspectAsync(HostSpec wanted) =>
        HostState.Parse(await RunAsync(["inspect", wanted.DataDirectory, .. wanted.Files.Keys]));

    internal Task InstallAsync(Release release) =>
        RunAsync(["release", release.Digest, release.Name, DeployId], async input =>
        {
            await using var file = File.OpenRead(release.Path);
            await file.CopyToAsync(input, cancellation);
        });

    /// <summary>Replaces files once all have arrived, and notes whether the service needs a restart for them.</summary>
    internal Task WriteAsync(IEnumerable<KeyValuePair<string, byte[]>> files, bool needsRestart)
    {
        var lines = files.Select(file => $"{file.Key} {Convert.ToBase64String(file.Value)}\n");
        var bytes = Encoding.UTF8.GetBytes($"{string.Concat(lines)}.\n");
        return RunAsync(["files", needsRestart ? "restart" : "reload", DeployId], input =>
            input.WriteAsync(bytes, cancellation).AsTask()
        );
    }

    /// <summary>Runs <c>paxosctl offline</c> on a data directory without data.</summary>
    internal Task RunOfflineAsync(string[] arguments, Func<Stream, Task>? send = null) =>
        RunAsync(["offline", .. arguments], send);

    /// <summary>Starts the service anew.</summary>
    /// <param name="guard">Runs at the last moment if the process may be a voter, and throws to keep it.</param>
    internal Task RestartAsync(Func<Task> guard) => RunAsync(["restart"], send: null, guard);

    private async Task<string> RunAsync(string[] action, Func<Stream, Task>? send = null, Func<Task>? guard = null)
    {
        using var ssh = Start(action);
        try
        {
            var errors = ssh.StandardError.ReadToEndAsync(cancellation);
            var greeting = await ReadGreetingAsync(ssh);
            if (greeting == MayVote && guard is not null)
            {
                await guard();
            }

            var output = ssh.StandardOutput.ReadToEndAsync(cancellation);
            var sendError = greeting is null ? "the host has not run the command" : await TrySendAsync(ssh, send);
            await ssh.WaitForExitAsync(cancellation);
            var reason = (await errors).Trim().TrimEnd('.') is { Length: > 0 } text ? text : sendError;
            return ssh.ExitCode switch
            {
                0 when sendError is null => await output,
                SshFailure => throw new CtlException($"{reason}; 'ssh {user}@{address}' must work without a question"),
                var code => throw new CtlException($"on {address}: {reason ?? $"{action[0]} has exit code {code}"}"),
            };
        }
        finally
        {
            ssh.Kill();
        }
    }

    /// <summary>Skips what the user's shell prints at its start. Returns null if the script has not begun.</summary>
    private async Task<string?> ReadGreetingAsync(Process ssh)
    {
        while (true)
        {
            var line = await ssh.StandardOutput.ReadLineAsync(cancellation);
            if (line is null or MayVote or Idle)
            {
                return line;
            }
        }
    }

    /// <summary>Returns why the input was cut short, or null. The host's own message then usually says more.</summary>
    private async Task<string?> TrySendAsync(Process ssh, Func<Stream, Task>? send)
    {
        try
        {
            await using var input = ssh.StandardInput.BaseStream;
            await input.WriteAsync("go\n"u8.ToArray(), cancellation);
            await (send?.Invoke(input) ?? Task.CompletedTask);
            return null;
        }
        catch (IOException e)
        {
            return e.Message;
        }
    }

    private Process Start(string[] action)
    {
        string[] words = ["sh", "-c", Script, "host.sh", service, .. action];
        var command = (user == "root" ? "" : "sudo -n ") + string.Join(' ', words.Select(SafeText.QuoteVerbatim));
        string[] options = ["-T", "-oBatchMode=yes", "-oConnectTimeout=10", "-oServerAliveInterval=10"];
        try
        {
            return Process.Start(
                new ProcessStartInfo("ssh", [.. options, "--", $"{user}@{address}", command])
                {
                    RedirectStandardInput = true,
                    RedirectStandardOutput = true,
                    RedirectStandardError = true,
                }
            )!;
        }
        catch (Win32Exception e)
        {
            throw new CtlException($"ssh does not start ({e.Message}): install OpenSSH's client");
        }
    }
}
