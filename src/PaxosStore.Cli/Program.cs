using System.Collections;
using System.Runtime.InteropServices;
using PaxosStore.Cli;
using PaxosStore.Cli.Setup;
using PaxosStore.Formats;

OpenFiles.RaiseLimit();
HomeDirectory.EnsureSet();
using var stop = new CancellationTokenSource();
using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);
using var terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
using var hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, Stop);
var environment = Environment
    .GetEnvironmentVariables()
    .Cast<DictionaryEntry>()
    .ToDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? "", StringComparer.Ordinal);
Installation.AddDefaults(environment);
return await Ctl.RunAsync(args, environment, Terminal.Open(), stop.Token);

void Stop(PosixSignalContext context)
{
    // The first signal lets the command clean up; a second one ends the process.
    context.Cancel |= !stop.IsCancellationRequested;
    stop.Cancel();
}
