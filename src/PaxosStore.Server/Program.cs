using System.Collections;
using PaxosStore.Server.Agent;
using PaxosStore.Server.Hosting;
using PaxosStore.Server.Options;

IgnoredSignals.AllowInterrupts();
OpenFiles.RaiseLimit();
NativeHeap.ReturnLargeBlocks();
HomeDirectory.EnsureSet();
MissingCodeReporter.Start(Console.Error);
if (args is ["agent", .. var agentArguments])
{
    return await AgentProgram.MainAsync(agentArguments, Console.Out, Console.Error);
}

var environment = Environment
    .GetEnvironmentVariables()
    .Cast<DictionaryEntry>()
    .ToDictionary(entry => (string)entry.Key, entry => (string?)entry.Value ?? "", StringComparer.Ordinal);
EtcdLauncher.Detect(environment);
return await Lifecycle.MainAsync(args, environment, Console.Out, Console.Error);
